package policy

// document is the YAML as it is written: every scalar keeps its place.
type document struct {
	Name           text        `yaml:"name" doc:"name of the rollout, for people: letters, digits, dots, dashes"`
	Target         rawTarget   `yaml:"target" doc:"what the hosts are brought to: one of the keys below"`
	Fallback       text        `yaml:"fallback" doc:"what becomes of hosts that no bundle of a live target fits: 'none' (default), or 'reboot'"`
	FallbackKernel text        `yaml:"fallbackKernel" doc:"kernel that 'fallback: reboot' boots into, by release or package version; hosts that run it are spared"`
	Deadline       text        `yaml:"deadline" doc:"by when no host is to be exposed to target 'cve': '2027-01-08' (its end) or '2027-01-08T17:00 Europe/Paris'. It overrides no budget and no gate"`
	Urgency        text        `yaml:"urgency" doc:"'normal' (default), or 'emergency': soaks a quarter as long, twice as many hosts at once. It needs a reason"`
	Reason         text        `yaml:"reason" doc:"why, for the audit"`
	Select         text        `yaml:"select" doc:"the hosts it is for, by labels: 'env=prod,service!=db'; default: all"`
	Waves          rawWaves    `yaml:"waves" doc:"who gets it after whom; default: 1, 3, 9, 27 hosts and so on, each with an hour between"`
	Gate           rawGate     `yaml:"gate" doc:"which evidence stops it"`
	Budgets        []rawBudget `yaml:"budgets" doc:"how many hosts may be out at once; each is a bound of its own"`
	Windows        []text      `yaml:"windows" doc:"when hosts may start: 'Mon-Fri 09:00-17:00 Europe/Paris'; default: always"`
	Freezes        []text      `yaml:"freezes" doc:"when none may: '2026-12-20..2027-01-03 Europe/Paris'"`
	Unavailable    text        `yaml:"unavailable" doc:"how many of the selected hosts may be out at once: a number, a share or 'quorum'; default 1% where hosts reboot"`
	Rate           text        `yaml:"rate" doc:"most hosts that may start in a time: '50 per 1m'; default: no bound"`
	MinInterval    text        `yaml:"minInterval" doc:"least time between two disruptions of one host"`
	Shift          rawShift    `yaml:"shift" doc:"how the work goes over to a new machine (target 'replace')"`
	Debt           rawDebt     `yaml:"debt" doc:"the reboots that a live patch puts off"`
	Reboot         text        `yaml:"reboot" doc:"'promptly': memory may be damaged already, so hosts boot within 72 hours. 'required' (target 'kernel'): no live patches for the old kernel any more"`
	Boot           text        `yaml:"boot" doc:"'firmware' (default), or 'kexec': the running kernel starts the next one"`
	Timeouts       rawTimeouts `yaml:"timeouts" doc:"when a host counts as silent, stuck or lost"`
}

// rawWaves is the list of waves with the place where it begins.
type rawWaves struct {
	text
	list []rawWave
}

type rawWave struct {
	Name       text `yaml:"name" doc:"for people"`
	Select     text `yaml:"select" doc:"hosts of this wave by labels, instead of a size"`
	Size       text `yaml:"size" doc:"a number: how many hosts this wave adds, so '1', '10', '50' reach 61 hosts. A share: how much of the selection is reached at the end of this wave, so '10%', '50%' reach half"`
	Soak       text `yaml:"soak" doc:"how long the wave is watched before the next one; default 1h"`
	Failures   text `yaml:"failures" doc:"how many hosts may fail before it holds; default 2%"`
	Stragglers text `yaml:"stragglers" doc:"how many hosts need not be waited for; default 1%"`
}

type rawGate struct {
	Crashes        rawCrashes  `yaml:"crashes" doc:"when crashes hold it, and when they take it off"`
	Control        rawControl  `yaml:"control" doc:"hosts that get it last, to compare with"`
	Metrics        []rawMetric `yaml:"metrics" doc:"metrics of your applications or hosts, and alerts: [metrics](../gate.md#metrics)"`
	NoData         text        `yaml:"noData" doc:"'hold': what is not known holds"`
	OnInconclusive text        `yaml:"onInconclusive" doc:"at the end of a wave that has shown too little: 'continue' (default) or 'hold'"`
	OnRevert       text        `yaml:"onRevert" doc:"when the evidence is enough: 'revert' (default), or 'pause' and let a person decide"`
}

type rawCrashes struct {
	FalseRevert text   `yaml:"falseRevert" doc:"chance that a harmless patch is ever taken off; default 1%"`
	Baseline    text   `yaml:"baseline" doc:"how often a healthy host crashes in a year; default 0.05"`
	Spread      text   `yaml:"spread" doc:"how many times that it may really be; default 3"`
	Cap         rawCap `yaml:"cap" doc:"the hard limit: more than so many crashes take it off"`
}

type rawCap struct {
	Excess text `yaml:"excess" doc:"share of the hosts that have it; default 1/1000"`
	Within text `yaml:"within" doc:"counted for so long after it was applied; default 24h"`
}

type rawControl struct {
	Size text `yaml:"size" doc:"share of the hosts, at most 50%"`
	By   text `yaml:"by" doc:"they get it after so long at the latest; default 72h"`
}

type rawMetric struct {
	Alerts  text `yaml:"alerts" doc:"instead of a query: labels of alerts that must not fire, such as 'service=\"shop\"'"`
	Query   text `yaml:"query" doc:"PromQL that gives one value for each host"`
	Max     text `yaml:"max" doc:"'1.1x control': how much more than on other hosts; or a plain limit"`
	By      text `yaml:"by" doc:"the label that names the host; default 'instance'"`
	Traffic text `yaml:"traffic" doc:"a query: hosts where it comes to nothing are left out"`
	Window  text `yaml:"window" doc:"over how long values are averaged; default 5m"`
}

type rawBudget struct {
	Name        text `yaml:"name" doc:"for people"`
	Select      text `yaml:"select" doc:"the hosts that it counts, by labels; default: all"`
	GroupBy     text `yaml:"groupBy" doc:"a label: the budget holds for each of its values by itself"`
	Unavailable text `yaml:"unavailable" doc:"how many may be out at once: a number, a share, or 'quorum-1': all that a majority can spare, less one"`
	Domains     text `yaml:"domains" doc:"out of how many groups hosts may be out at once"`
	Warm        text `yaml:"warm" doc:"how long a host counts as out after it is back"`
	Starts      text `yaml:"starts" doc:"how many may start in a time: '2 per 1h'"`
	Headroom    text `yaml:"headroom" doc:"share of the capacity that must stay free"`
	Load        text `yaml:"load" doc:"the label that has the load of a host, for 'headroom'"`
	Order       text `yaml:"order" doc:"for pairs: a label that says who goes first, the passive one before the active one; at most one of a group is out"`
	Disruptions text `yaml:"disruptions" doc:"how many starts a group may see in a time: '1 per 7d'"`
}

type rawShift struct {
	Steps []text `yaml:"steps" doc:"shares of the work that the new machine gets one after the other; default 5%, 25%, 50%"`
	Soak  text   `yaml:"soak" doc:"how long each lasts; default 1m"`
}

type rawDebt struct {
	Reboot     text `yaml:"reboot" doc:"every host has booted 'within 30d'"`
	BootSample text `yaml:"bootSample" doc:"so many boot first, to prove that the kernel does: '1% within 24h' (default)"`
	Kernel     text `yaml:"kernel" doc:"into this kernel; default: what is installed on each"`
}

type rawTimeouts struct {
	Silent text `yaml:"silent" doc:"a host that is not heard for so long is silent; default 5m"`
	Stuck  text `yaml:"stuck" doc:"a host that does not get on for so long is stuck; default 15m"`
	Drain  text `yaml:"drain" doc:"how long it may take to leave rotation; default 30m"`
	Boot   text `yaml:"boot" doc:"how long it may take to boot; default 30m"`
}
