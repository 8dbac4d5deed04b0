package sim

// UseRepository gives a host packages. The repository's globs match name.
func (a *Agents) UseRepository(i int, name string, r *Repository) {
	a.w.hosts[i].pkgs = &hostPackages{repository: r, name: name}
}

// Updated returns the version of a package if it has ever changed on a host, or else "".
func (a *Agents) Updated(i int, name string) string { return a.w.hosts[i].pkgs.installed[name].version }

// Put installs a version without afloat.
func (a *Agents) Put(i int, name, version string) {
	a.w.hosts[i].install(a.s, name, version, a.w.now)
	a.w.hosts[i].listPackages(a.s)
	a.Wake(i)
}

// PackageFaults returns what is wrong with a host's package manager.
func (a *Agents) PackageFaults(i int) PackageFaults { return a.w.hosts[i].pkgs.faults }

// SetPackageFaults replaces what is wrong with a host's package manager.
func (a *Agents) SetPackageFaults(i int, f PackageFaults) {
	p := a.w.hosts[i].pkgs
	if p.faults, p.expires = f, 0; p.exposed && !f.Latent {
		p.exposed, a.w.hosts[i].m.sick = false, false
	}
	a.Resend(i)
	a.Wake(i)
}

// AwaitDefects is called after a package has got a defect. It wakes a host now, and when the defect shows.
func (a *Agents) AwaitDefects(i int, name string) {
	a.w.hosts[i].awaitDefects(a.s, name, a.w.now)
	a.Wake(i)
}

// Wake makes an agent look at its host and its repository, and report any news.
func (a *Agents) Wake(i int) { a.s.schedule(a.w.now, &a.w.hosts[i], evWake) }
