package jsondialect

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"kaas/internal/jsontree"
	"kaas/internal/text"
)

// unmarshal returns the values that the library works with. It reads strings as the check of a record
// does. The library's own decoder would replace each half of a surrogate pair with U+FFFD.
func unmarshal(content string) (any, error) {
	var tape jsontree.Tape
	if err := tape.Read([]byte(text.TrimMark(content)), jsontree.MaxDepth, math.MaxInt); err != nil {
		return nil, err
	}
	return valueAt(&tape, 0), nil
}

func valueAt(t *jsontree.Tape, at int) any {
	switch t.Kind(at) {
	case jsontree.Bool:
		return t.Text(at) == "true"
	case jsontree.Number:
		return json.Number(strings.Clone(t.Text(at)))
	case jsontree.String:
		return strings.Clone(t.Text(at))
	case jsontree.Array:
		items := make([]any, 0, t.Count(at))
		for item := at + 1; item < t.Next(at); item = t.Next(item) {
			items = append(items, valueAt(t, item))
		}
		return items
	case jsontree.Object:
		members := map[string]any{}
		for name := at + 1; name < t.Next(at); name = t.Next(name + 1) {
			members[strings.Clone(t.Text(name))] = valueAt(t, name+1)
		}
		return members
	}
	return nil
}

// Tree converts a value of a compiled schema, such as its const, for printing. The members of an object
// are in no order.
func Tree(value any) *jsontree.Value {
	tree := &jsontree.Value{}
	switch value := value.(type) {
	case bool:
		tree.Kind = jsontree.Bool
		tree.Text = strconv.FormatBool(value)
	case json.Number:
		tree.Kind = jsontree.Number
		tree.Text = string(value)
	case string:
		tree.Kind = jsontree.String
		tree.Text = value
	case []any:
		tree.Kind = jsontree.Array
		for _, item := range value {
			tree.Items = append(tree.Items, Tree(item))
		}
	case map[string]any:
		tree.Kind = jsontree.Object
		for name, member := range value {
			item := Tree(member)
			item.Name = name
			tree.Items = append(tree.Items, item)
		}
	default:
		tree.Text = "null"
	}
	return tree
}
