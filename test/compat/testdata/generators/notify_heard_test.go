package notify

import "testing"

func TestGenerate(*testing.T) { emitJSON("heard.json", filled[heardRecord]()) }
