package format

import "fmt"

// NameError is a name that a new schema may not declare, unless the Input has AnyNames.
type NameError struct {
	// What is the kind of name, such as "field name".
	What string
	Name string
}

func (e *NameError) Error() string {
	return fmt.Sprintf("the %s %.200q is not valid; use letters, digits and _, and no digit first", e.What, e.Name)
}
