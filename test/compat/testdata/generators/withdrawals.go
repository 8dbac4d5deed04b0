package main

import "afloat/internal/bundle"

func main() {
	w := filled[bundle.Withdrawals]()
	w.Least[0].Kernel = "00112233"
	emit("withdrawals", checked(bundle.SealWithdrawals(fixtureKey, w)))
	emitJSON("contents.json", w)
}
