package partition

import (
	"testing"

	"kaas/logstore/checkpoint"
)

func TestPhaseDecidesWhoMayWrite(t *testing.T) {
	type answers struct {
		readOnly, copying bool
		copiedEnd         int64
	}
	var s Mirror
	configured := func(following bool) *Config { return &Config{MirrorFollowing: following} }
	if !s.ReadOnly(configured(true)) || s.ReadOnly(configured(false)) || s.Copying() || s.CopiedEnd(9) != 0 {
		t.Error("without a file, only the configuration must count")
	}
	for m, want := range map[*checkpoint.Mirror]answers{
		{Phase: checkpoint.MirrorFollowing}:                  {true, true, 9},
		{Phase: checkpoint.MirrorFollowing, Stopped: "lost"}: {true, false, 9},
		{Phase: checkpoint.MirrorPromoting, PromotedAt: 7}:   {true, false, 7},
		{Phase: checkpoint.MirrorPromoted, PromotedAt: 7}:    {false, false, 7},
	} {
		s.File = m
		if got := (answers{s.ReadOnly(configured(!want.readOnly)), s.Copying(), s.CopiedEnd(9)}); got != want {
			t.Errorf("%+v: got %+v, want %+v", m, got, want)
		}
	}
}
