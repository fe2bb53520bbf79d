package check

import (
	"fmt"
	"slices"
	"strings"

	"kaas/registry/format"
)

// Level is a compatibility level, such as BACKWARD_TRANSITIVE.
type Level string

// The levels. Backward means that the new schema reads the data of the latest version, Forward that
// the latest version reads the new schema's data, and Full both. The transitive levels ask the same
// of every earlier version.
const (
	None               Level = "NONE"
	Backward           Level = "BACKWARD"
	BackwardTransitive Level = "BACKWARD_TRANSITIVE"
	Forward            Level = "FORWARD"
	ForwardTransitive  Level = "FORWARD_TRANSITIVE"
	Full               Level = "FULL"
	FullTransitive     Level = "FULL_TRANSITIVE"
)

// Levels returns the seven levels.
func Levels() []Level {
	return []Level{None, Backward, BackwardTransitive, Forward, ForwardTransitive, Full, FullTransitive}
}

// ParseLevel accepts the seven levels in either case.
func ParseLevel(text string) (Level, error) {
	level := Level(strings.ToUpper(text))
	if !slices.Contains(Levels(), level) {
		return "", fmt.Errorf("%.60q is not a compatibility level; use one of %v", text, Levels())
	}
	return level, nil
}

// Transitive reports whether the level asks for compatibility with all earlier versions.
func (l Level) Transitive() bool {
	return l == BackwardTransitive || l == ForwardTransitive || l == FullTransitive
}

// WithLatest returns the level of the same direction that is not transitive.
func (l Level) WithLatest() Level { return Level(strings.TrimSuffix(string(l), "_TRANSITIVE")) }

// NeedsAll reports whether a check uses the versions before the latest. A level that is not transitive
// searches them for altered values, because a topic still has their records. JSON has no such values.
func (l Level) NeedsAll(o format.CheckOptions, t format.Type) bool {
	return l.Transitive() || l != None && !o.Lenient && t != format.JSON
}

func (l Level) newReadsOld() bool { return l != None && l != Forward && l != ForwardTransitive }
func (l Level) oldReadsNew() bool { return l != None && l != Backward && l != BackwardTransitive }

// Policy is the setting compatibilityPolicy.
type Policy string

// The policies. Strict is the default. Lenient also accepts changes that alter values, and changes
// of the properties that a JSON object allows.
const (
	Strict  Policy = "STRICT"
	Lenient Policy = "LENIENT"
)

// ParsePolicy accepts the two policies in either case.
func ParsePolicy(text string) (Policy, error) {
	policy := Policy(strings.ToUpper(text))
	if policy != Strict && policy != Lenient {
		return "", fmt.Errorf("%.60q is not a compatibility policy; use %s or %s", text, Strict, Lenient)
	}
	return policy, nil
}
