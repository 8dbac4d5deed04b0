package backup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/afloat-project/afloat/internal/base/input"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// maxRegistryCopy has room for over a million records.
const maxRegistryCopy = 1 << 30

// idLength is that of the IDs which the server issues. It tells them from misspelled names.
const idLength = 26

// Later is what has survived of a server from after its backup. The zero value knows of no revocation.
type Later struct {
	registryCopy []byte
	backup       *Contents
}

// LaterBackup returns the Later of another backup.
func LaterBackup(c Contents) Later { return Later{backup: &c} }

// LaterDir reads the Later of a state directory. It changes nothing there, and needs no working store.
func LaterDir(path string) (Later, error) {
	root, err := os.OpenRoot(path)
	if err != nil {
		return Later{}, err
	}
	defer func() { _ = root.Close() }()
	f, err := statedir.Files{Root: root}.Open(store.RegistryCopy)
	if err != nil {
		return Later{}, problem.WithHint(err, "name a directory that a standalone server has run on, or a later backup")
	}
	data, err := io.ReadAll(io.LimitReader(f, maxRegistryCopy+1))
	if len(data) > maxRegistryCopy {
		err = &input.TooLargeError{Name: store.RegistryCopy, Limit: maxRegistryCopy}
	}
	return Later{registryCopy: data}, errors.Join(err, f.Close())
}

func (l Later) enrollments(server string) (all store.Enrollments, damaged int, err error) {
	all, damaged = store.ParseRegistryCopy(l.registryCopy, server)
	foreign := damaged > 0 && len(all.Hosts)+len(all.Tokens) == 0
	if l.backup != nil {
		all, foreign = l.backup.enrollments, l.backup.server != server
	}
	if foreign {
		err = errors.New("cannot use --revocations-from: its records are those of another server, or all damaged")
	}
	return all, damaged, err
}

// Revoke returns the revocations that the backup lacks, and lists them as revoked: those that later has,
// and those of the named hosts. damaged counts the records of later that cannot be read.
func (c *Contents) Revoke(later Later, names []string) (lost statedir.Revocations, damaged int, err error) {
	known, damaged, err := later.enrollments(c.server)
	if err != nil {
		return lost, 0, err
	}
	hosts := map[fleet.HostID]enrol.Registration{}
	for _, name := range names {
		h, err := c.findHost(name)
		if err != nil {
			return lost, 0, err
		}
		h.RevokedBy = enrol.ByOperator
		hosts[h.Host] = h
	}
	for _, h := range known.Hosts {
		if _, err := fleet.ParseHostID(string(h.Host)); err != nil {
			damaged++
		} else if h.RevokedForGood() {
			hosts[h.Host] = h
		}
	}
	for _, h := range c.enrollments.Hosts {
		if h.RevokedForGood() {
			delete(hosts, h.Host)
		}
	}
	for _, h := range hosts {
		lost.Hosts, c.RevokedHosts = append(lost.Hosts, h), append(c.RevokedHosts, Host{h.Host, h.Name})
	}
	slices.SortFunc(c.RevokedHosts, Host.compare)
	c.EnrolledHosts = slices.DeleteFunc(c.EnrolledHosts, func(h Host) bool { return hosts[h.ID].Host != "" })
	c.Hosts = len(c.EnrolledHosts)
	lost.Tokens = c.revokeTokens(known.Tokens)
	return lost, damaged, nil
}

// revokeTokens returns the IDs of the backup's tokens that were revoked later. Other tokens admit nobody.
func (c *Contents) revokeTokens(later []enrol.Token) (ids []string) {
	revoked := map[string]bool{}
	for _, t := range later {
		revoked[t.ID] = revoked[t.ID] || t.Revoked
	}
	for _, t := range c.enrollments.Tokens {
		if revoked[t.ID] && !t.Revoked {
			ids, c.RevokedTokens = append(ids, t.ID), append(c.RevokedTokens, Credential{ID: t.ID, Expires: t.Expires})
		}
	}
	c.Tokens = slices.DeleteFunc(c.Tokens, func(t Credential) bool { return revoked[t.ID] })
	return ids
}

// findHost also takes the ID of a host that joined after the backup, which could otherwise return with its enrollment record.
func (c *Contents) findHost(name string) (enrol.Registration, error) {
	var named []enrol.Registration
	for _, h := range c.enrollments.Hosts {
		if string(h.Host) == name {
			return h, nil
		}
		if h.Name == name {
			named = append(named, h)
		}
	}
	valid := slices.DeleteFunc(slices.Clone(named), enrol.Registration.RevokedForGood)
	const hint = `give its ID; "--dry-run -o json" lists the hosts of the backup`
	switch id, err := fleet.ParseHostID(name); {
	case len(valid) > 1:
		return enrol.Registration{}, problem.WithHint(fmt.Errorf("the backup has several hosts named %q", name), hint)
	case len(named) > 0:
		return append(valid, named...)[0], nil
	case err == nil && len(name) == idLength:
		return enrol.Registration{Host: id, Name: name}, nil
	}
	return enrol.Registration{}, problem.WithHint(fmt.Errorf("the backup has no host %.80q", name), hint)
}

// Host is an enrolled or a revoked host.
type Host struct {
	ID   fleet.HostID `json:"id"`
	Name string       `json:"name"`
}

func (h Host) compare(o Host) int {
	return cmp.Or(cmp.Compare(h.Name, o.Name), cmp.Compare(h.ID, o.ID))
}
