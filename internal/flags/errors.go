// Package flags has what the programs share for their flags: aliases, and errors that say what a
// flag takes.
package flags

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// ExplainError is a root command's function for flag errors.
func ExplainError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		name := invalid.GetFlag().Name
		if target, isAlias := errors.AsType[*pflag.InvalidValueError](invalid.Unwrap()); isAlias {
			invalid = target
		}
		if wanted := takes(invalid.GetFlag().Value.Type(), errors.Is(err, strconv.ErrRange)); wanted != "" {
			err = fmt.Errorf("--%s takes %s, got %q", name, wanted, invalid.GetValue())
		}
	}
	return fmt.Errorf("%w; see %s --help", err, cmd.CommandPath())
}

var largest = map[string]uint64{
	"int": math.MaxInt, "int16": math.MaxInt16, "int32": math.MaxInt32, "int64": math.MaxInt64,
	"uint64": math.MaxUint64,
}

// takes describes a type of pflag. It returns "" for flags that word their own errors.
func takes(flagType string, outOfRange bool) string {
	element, isList := strings.CutSuffix(flagType, "Slice")
	most, isInteger := largest[element]
	switch {
	case flagType == "stringSlice":
		return "values separated by commas, with quotes only around a whole value"
	case isInteger && isList:
		return takes(element, outOfRange) + ", or several separated by commas"
	case flagType == "uint64":
		return fmt.Sprintf("a whole number from 0 to %d", most)
	case isInteger && outOfRange:
		return fmt.Sprintf("a whole number within ±%d", most)
	case isInteger:
		return "a whole number"
	case flagType == "float64":
		return "a number such as 10 or 0.5"
	case flagType == "bool":
		return "true or false"
	case flagType == "duration":
		return "a duration with the unit ms, s, m or h, such as 30s or 1h30m"
	}
	return ""
}
