package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func moduleTrust(t *wire.ModuleTrust) *api.ModuleTrust {
	if t == nil {
		return nil
	}
	return &api.ModuleTrust{Lockdown: t.Lockdown, SigEnforce: t.SigEnforce, KeysError: t.KeysError,
		Keys: each(t.Keys, func(k wire.ModuleKey) api.ModuleKey { return api.ModuleKey(k) })}
}

func selfCheck(c *wire.SelfCheck) *api.SelfCheck {
	if c == nil {
		return nil
	}
	return &api.SelfCheck{Seq: c.Seq, Results: each(c.Results, func(r wire.CheckResult) api.CheckResult { return api.CheckResult(r) })}
}
