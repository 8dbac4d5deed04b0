package server_test

import (
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

func TestRestoreRevokesHostsByID(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	token := s.token(api.CreateTokenRequest{})
	keeper, known := s.add("web1", token), s.add("stolen1", token)
	restore := s.backUp()
	later := s.add("stolen2", token)
	var lost statedir.Revocations
	for _, m := range []*machine{known, later} {
		m.stop()
		s.revoke(api.RevokeHostRequest{ID: m.id, KeepToken: true})
		lost.Hosts = append(lost.Hosts, enrol.Registration{Host: fleet.HostID(m.id), Name: m.id})
	}
	keeper.awaitRecord()
	keeper.stop()

	restore(statedir.Restore{Revoke: lost})
	later.start()
	known.start()
	known.awaitRevoked()
	if s.host(known) != nil || s.host(later) != nil {
		t.Error("a revoked host is enrolled")
	}
	keeper.start() // its record has the key that the backup lacks
	later.awaitRevoked()
}
