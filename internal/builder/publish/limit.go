package publish

// MaxFixes is the most fixes that one patch gets. "make cves" builds, loads and reverts a patch of that size.
const MaxFixes = 200
