package contain

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

func TestAPanicIsCountedEachTimeAndLoggedOnce(t *testing.T) {
	logged.Clear()
	var log strings.Builder
	logger := slog.New(slog.NewTextHandler(&log, nil))
	defer Inject("cleaning", "bad")()
	before := Cleaner.Count()
	for _, topic := range []string{"bad", "good", "bad"} {
		err := Cleaner.Run(logger, func() error {
			Point("cleaning", topic)
			return nil
		}, "topic", topic)
		if errors.Is(err, ErrPanic) != (topic == "bad") {
			t.Errorf("%s: %v", topic, err)
		}
	}
	if counted := Cleaner.Count() - before; counted != 2 {
		t.Errorf("%d panics were counted, want 2", counted)
	}
	if text := log.String(); strings.Count(text, "topic=bad") != 1 || !strings.Contains(text, t.Name()) {
		t.Errorf("want one line with the topic and the stack:\n%s", text)
	}
}

func TestWhichPanicsStayFatal(t *testing.T) {
	if !strict {
		t.Fatal("tests must not contain a real panic")
	}
	defer func() { strict = true }()
	bug := func() error { panic("bug") }
	commit := func() error {
		defer Fatal()
		panic(Injected("commit"))
	}
	for _, c := range []struct {
		strict  bool
		work    func() error
		escaped string
	}{
		{true, bug, "bug"},
		{false, bug, "<nil>"},
		{true, commit, "commit"},
		{false, commit, "commit"},
	} {
		strict = c.strict
		func() {
			defer func() {
				if got := fmt.Sprint(recover()); got != c.escaped {
					t.Errorf("strict=%t: %s escaped, want %s", c.strict, got, c.escaped)
				}
			}()
			if err := Request.Run(slog.New(slog.DiscardHandler), c.work); !errors.Is(err, ErrPanic) {
				t.Errorf("a contained panic gave %v", err)
			}
		}()
	}
}
