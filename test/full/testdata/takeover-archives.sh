# Gives a container five archives, served by its own nginx, and version 1 of each package in /srv/old.
. /etc/os-release
code=$VERSION_CODENAME
: >/etc/apt/sources.list

# deb DIR NAME VERSION [DEPENDS]
deb() {
	mkdir -p "$1" /tmp/deb/DEBIAN
	printf 'Package: %s\nVersion: %s\nArchitecture: all\nMaintainer: lab <lab@example.org>\nDescription: takeover\nDepends: %s\n' "$2" "$3" "${4:-dpkg}" >/tmp/deb/DEBIAN/control
	dpkg-deb --build -Znone /tmp/deb "$1/$2_$3_all.deb" >/dev/null
}

# archive DIR SITE ORIGIN LABEL SUITE CODENAME [FIELD]
archive() (
	cd "$1"
	list=main/binary-amd64/Packages dist=dists/$6
	mkdir -p "$dist/${list%/*}"
	for file in *.deb; do
		printf '%s\nFilename: %s\nSize: %s\nSHA256: %.64s\n\n' "$(dpkg-deb --field "$file")" "$file" "$(wc -c <"$file")" "$(sha256sum "$file")"
	done >"$dist/$list"
	printf 'Origin: %s\nLabel: %s\nSuite: %s\nCodename: %s\nDate: Wed, 01 Jan 2020 00:00:00 UTC\nArchitectures: amd64\nComponents: main\nSHA256:\n %.64s %s %s\n%s\n' \
		"$3" "$4" "$5" "$6" "$(sha256sum "$dist/$list")" "$(wc -c <"$dist/$list")" "$list" "${7:-}" >"$dist/Release"
	echo "deb [trusted=yes lang=none] http://$2:8081/$1 $6 main" >>/etc/apt/sources.list
)

cd /srv
for name in app db-server docker editor held image libcxx++6 libxen pinned ssl ssl-doc zones; do deb old $name 1; done
deb main editor 2
for name in db-server held libcxx++6 libxen pinned ssl ssl-doc; do deb security $name 2; done
deb security app 2 'db-server (>= 2)'
# As with Ubuntu's kernel, the two suites' versions need different new packages.
deb security image 2 image-2
deb security image-2 2
deb updates image 3 image-3
deb updates image-3 3
deb updates zones 2
deb backports editor 9
deb vendor docker 2
archive main 127.0.0.1 Debian Debian stable "$code"
archive security 127.0.0.1 Debian Debian-Security stable-security "$code-security"
archive updates 127.0.0.1 Debian Debian stable-updates "$code-updates"
archive backports 127.0.0.1 'Debian Backports' 'Debian Backports' "$code-backports" "$code-backports" 'NotAutomatic: yes'
archive vendor localhost 'Docker, Inc.' 'Docker CE' "$code" "$code"

printf 'Package: pinned\nPin: version 1\nPin-Priority: 1000\n' >/etc/apt/preferences.d/pinned
echo 'server { listen 127.0.0.1:8081; root /srv; }' >/etc/nginx/conf.d/archives.conf
systemctl restart nginx
apt-get -q update
