package main

import "errors"

// onceFlag refuses a second value, which would silently replace the first instead of adding to it.
type onceFlag struct {
	value  *string
	remedy string
}

// onceName is for a flag that names what a command acts on.
func onceName(value *string) onceFlag { return onceFlag{value, "run the command for each"} }

func (onceFlag) Type() string { return "string" }

func (f onceFlag) String() string { return *f.value }

func (f onceFlag) Set(value string) error {
	if *f.value != "" && *f.value != value { // shell completion parses the flags twice
		return errors.New("it may be given once; " + f.remedy)
	}
	*f.value = value
	return nil
}
