package cve

import "testing"

func TestStanding(t *testing.T) {
	const mended = "4709234fd1b95136ceb789f639b1e7ea5de1b181"
	dumpable := []Span{"4.10:5.10.256:" + mended, "4.10:6.1.173:" + mended, "4.10:6.12.89:" + mended, "4.10:7.1:" + mended, "4.4.40:0:"}
	tests := []struct {
		name  string
		spans []Span
		at    string
		want  Standing
	}{
		{"before its fix", dumpable, "6.1.170", Standing{Had: true, Open: true, Fixed: Version{6, 1, 173}, Commit: mended}},
		{"with its fix", dumpable, "6.1.173", Standing{Had: true, Fixed: Version{6, 1, 173}, Commit: mended}},
		{"after its fix", dumpable, "6.1.187", Standing{Had: true, Fixed: Version{6, 1, 173}, Commit: mended}},
		{"a series that began with the fix", dumpable, "7.2.1", Standing{Had: true, Fixed: Version{7, 1, 0}, Commit: mended}},
		{"a series that nobody mends", dumpable, "6.10.3", Standing{Had: true, Open: true}},
		{"older than the fault", dumpable, "4.9.300", Standing{}},
		{"the fault came to this series by a backport", dumpable, "4.4.41", Standing{Had: true, Open: true}},
		{"before that backport", dumpable, "4.4.39", Standing{}},
		{"a later series does not have what was backported to an earlier one", []Span{"6.1.50:6.1.60:" + mended}, "6.6.1", Standing{}},
		{"two faults, one mended", []Span{"5.0:6.1.10:" + mended, "5.5:6.1.20:" + mended}, "6.1.15",
			Standing{Had: true, Open: true, Fixed: Version{6, 1, 20}, Commit: mended}},
		{"two faults, one that nobody mends", []Span{"5.0:6.1.10:" + mended, "5.5:0:"}, "6.1.5", Standing{Had: true, Open: true}},
		{"a fix in two parts, with the first", []Span{"5.0:6.1.10:" + mended, "5.0:6.1.11:" + mended, "5.0:6.5:" + mended}, "6.1.10",
			Standing{Had: true, Open: true, Fixed: Version{6, 1, 11}, Commit: mended}},
		{"a series that began with one of two parts", []Span{"5.0:6.5:" + mended, "5.0:6.7:" + mended}, "6.5.3", Standing{Had: true, Open: true}},
		{"nobody knows since when", []Span{"0:6.1.10:" + mended}, "6.1.9", Standing{Had: true, Open: true, Fixed: Version{6, 1, 10}, Commit: mended}},
		{"nothing is known", nil, "6.1.9", Standing{Had: true, Open: true}},
		{"an old series", []Span{"2.6.12:2.6.32.5:" + mended}, "2.6.32.4", Standing{Had: true, Open: true, Fixed: Version{2, old + 32, 5}, Commit: mended}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			at, err := ParseVersion(test.at)
			if err != nil {
				t.Fatal(err)
			}
			if got := (Record{Spans: test.spans}).In(at); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

func TestScore(t *testing.T) {
	for vector, want := range map[string]float64{ // by the calculator of first.org
		"CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H": 9.8,
		"CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:H/I:H/A:N": 7.1,
		"CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:U/C:N/I:N/A:H": 5.5,
		"CVSS:3.1/AV:L/AC:L/PR:L/UI:N/S:C/C:H/I:H/A:H": 8.8,
		"CVSS:3.1/AV:P/AC:H/PR:H/UI:R/S:U/C:L/I:N/A:N": 1.6,
		"CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:N/I:N/A:N": 0,
	} {
		if got, ok := Score(vector); !ok || got != want {
			t.Errorf("%s: %v, %v, want %v", vector, got, ok, want)
		}
	}
	if _, ok := Score("CVSS:3.1/AV:N"); ok {
		t.Error("half a vector has a score")
	}
}

func TestComparePackage(t *testing.T) {
	inOrder := []string{"6.1.9-1", "6.1.10-1~bpo11+1", "6.1.10-1", "6.1.10-1+deb12u1", "6.1.10-2", "6.1.170-3", "6.12.1-1~deb12u1", "6.12.1-1"}
	for i, a := range inOrder {
		for j, b := range inOrder {
			got := comparePackage(a, b)
			if (got < 0) != (i < j) || (got > 0) != (i > j) {
				t.Errorf("%s against %s: %d", a, b, got)
			}
		}
	}
}
