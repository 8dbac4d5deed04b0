package packages

import (
	"strings"
	"sync"
	"time"
)

// lifetime is the last day of a release's security support, without and with a paid extension.
type lifetime struct{ standard, extended string }

// lifetimes has the dates that the distributions have announced. Debian's standard support includes LTS.
var lifetimes = map[string]lifetime{
	"debian 8": {"2020-06-30", "2025-06-30"}, "debian 9": {"2022-06-30", "2027-06-30"}, "debian 10": {"2024-06-30", "2029-06-30"},
	"debian 11": {"2026-08-31", "2031-06-30"}, "debian 12": {"2028-06-30", "2033-06-30"}, "debian 13": {"2030-06-30", "2035-06-30"},

	"ubuntu 16.04": {"2021-04-30", "2026-04-23"}, "ubuntu 18.04": {"2023-05-31", "2028-04-26"}, "ubuntu 20.04": {"2025-05-29", "2030-04-23"},
	"ubuntu 22.04": {"2027-06-01", "2032-04-21"}, "ubuntu 24.04": {"2029-05-31", "2034-04-25"}, "ubuntu 26.04": {"2031-05-29", "2036-04-23"},

	"rhel 7": {"2024-06-30", "2029-05-31"}, "rhel 8": {"2029-05-31", "2032-05-31"}, "rhel 9": {"2032-05-31", "2035-05-31"}, "rhel 10": {"2035-05-31", "2038-05-31"},
	"centos 7": {standard: "2024-06-30"}, "centos 8": {standard: "2024-05-31"}, "centos 9": {standard: "2027-05-31"},
	"amzn 2": {standard: "2026-06-30"},
}

// SupportEnd returns the first moment at which a release gets no more fixes, or the zero time if that
// is unknown. The host's own date comes first, because it is updated with the host. in may be nil.
func SupportEnd(os, release string, in *Installed) time.Time {
	if major, _, _ := strings.Cut(release, "."); os != "ubuntu" {
		release = major
	}
	if os == "rocky" || os == "almalinux" {
		os = "rhel"
	}
	known := supportEnds()[[2]string{os, release}]
	switch {
	case in != nil && in.Extended:
		return known.extended
	case in != nil && in.SupportEnd != "":
		return DayEnd(in.SupportEnd)
	}
	return known.standard
}

type supportEnd struct{ standard, extended time.Time }

// supportEnds has the lifetimes by system and release. The server asks for each host every few seconds.
var supportEnds = sync.OnceValue(func() map[[2]string]supportEnd {
	all := map[[2]string]supportEnd{}
	for name, days := range lifetimes {
		os, release, _ := strings.Cut(name, " ")
		all[[2]string{os, release}] = supportEnd{DayEnd(days.standard), DayEnd(days.extended)}
	}
	return all
})

// DayEnd returns the end of a day such as 2028-06-30, or the zero time for any other text.
func DayEnd(day string) time.Time {
	start, err := time.Parse(time.DateOnly, day)
	if err != nil {
		return time.Time{}
	}
	return start.AddDate(0, 0, 1)
}
