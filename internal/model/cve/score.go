package cve

import (
	"math"
	"strings"
)

// weights of the metrics of a CVSS 3.1 vector; those of privileges depend on the scope.
var weights = map[string]float64{
	"AV:N": 0.85, "AV:A": 0.62, "AV:L": 0.55, "AV:P": 0.2, "AC:L": 0.77, "AC:H": 0.44, "UI:N": 0.85, "UI:R": 0.62,
	"PR:N": 0.85, "PR:L": 0.62, "PR:H": 0.27, "C:H": 0.56, "C:L": 0.22, "I:H": 0.56, "I:L": 0.22, "A:H": 0.56, "A:L": 0.22,
	"C:N": 0, "I:N": 0, "A:N": 0,
}

// Score is the base score of a CVSS 3.x vector, 0 to 10; false where it is none.
func Score(vector string) (float64, bool) {
	m := map[string]float64{}
	scope := ""
	for part := range strings.SplitSeq(vector, "/") {
		name, value, _ := strings.Cut(part, ":")
		if name == "S" {
			scope = value
		} else if w, ok := weights[part]; ok {
			m[name] = w
		}
	}
	if len(m) != 7 || scope != "U" && scope != "C" {
		return 0, false
	}
	changed := scope == "C"
	if changed {
		switch m["PR"] {
		case 0.62:
			m["PR"] = 0.68
		case 0.27:
			m["PR"] = 0.5
		}
	}
	lost := 1 - (1-m["C"])*(1-m["I"])*(1-m["A"])
	impact := 6.42 * lost
	if changed {
		impact = 7.52*(lost-0.029) - 3.25*math.Pow(lost-0.02, 15)
	}
	if impact <= 0 {
		return 0, true
	}
	sum := impact + 8.22*m["AV"]*m["AC"]*m["PR"]*m["UI"]
	if changed {
		sum *= 1.08
	}
	return roundUp(min(sum, 10)), true
}

// roundUp is that of the CVSS 3.1 specification, appendix A.
func roundUp(x float64) float64 {
	n := int(math.Round(x * 100000))
	if n%10000 == 0 {
		return float64(n) / 100000
	}
	return float64(n/10000+1) / 10
}
