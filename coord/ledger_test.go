package coord_test

import (
	"log/slog"
	"strings"
	"testing"

	"kaas/coord"
	"kaas/internal/budget"
)

func TestLedgerBorrowsWarnsAndKeepsItsReserve(t *testing.T) {
	t.Parallel()
	const keyBytes = 10_000
	memory := budget.New(256 << 20)
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	account := coord.NewLedger(memory.Groups, logger, "it is full; delete some").Open()
	account.Loaded()
	var quietBytes int64
	for account.Admit("key", coord.NewKey, keyBytes, 0) == nil {
		account.Add(keyBytes, 0)
		if log.Len() == 0 {
			quietBytes += keyBytes
		}
	}
	usedBytes := memory.Groups.UsedBytes()
	if usedBytes < 48<<20 {
		t.Errorf("keys are refused at %d bytes", usedBytes)
	}
	if percent := quietBytes * 100 / usedBytes; percent < 45 || percent > 55 {
		t.Errorf("the first warning came at %d %%", percent)
	}
	if got := strings.Count(log.String(), "is filling up"); got != 5 {
		t.Errorf("%d warnings, want one for each tenth:\n%s", got, &log)
	}
	memory.Connections.Take(memory.LimitBytes)
	if err := account.Admit("key", coord.MoreState, 1<<20, 0); err != nil {
		t.Errorf("an existing key cannot grow after others took the pool: %v", err)
	}
	account.Close()
	if got := memory.Groups.LimitBytes(); got != memory.Groups.MinimumBytes() {
		t.Errorf("an empty share keeps %d bytes", got)
	}
}
