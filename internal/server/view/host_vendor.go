package view

import (
	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func hostVendor(v *wire.Vendor) *api.Vendor {
	if v == nil {
		return nil
	}
	return &api.Vendor{Name: string(v.Name), Active: v.Active, Level: v.Level, PackedCVEs: string(v.CVEs), Latest: v.Latest,
		Revert: string(v.Revert), AutoUpdate: v.AutoUpdate, Error: v.Error}
}
