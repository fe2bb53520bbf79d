package avroschema

import "kaas/internal/jsontree"

// Outline has the named types of one text, read without its references.
type Outline struct {
	// Top are defined at the top level, or as branches of a union there.
	Top []Name
	// Defined also has those that are defined within other types.
	Defined map[Name]bool
	// Missing are used and not defined, in the order of the text.
	Missing []Name
}

// ReadOutline tells which other texts a schema needs, and which it can serve.
func ReadOutline(text string) (Outline, error) {
	p := textParser{Parser: &Parser{defined: map[Name]*Type{}}, ahead: map[Name]*Type{}}
	tree, err := p.readJSON(text, false)
	if err != nil {
		return Outline{}, err
	}
	root, err := p.typeOf(tree, "")
	if err != nil {
		return Outline{}, err
	}
	outline := Outline{Defined: p.Names()}
	top := []*Type{root}
	if root.Kind == Union {
		top = root.Parts
	}
	for _, t := range top {
		if t.Named != nil && outline.Defined[t.Name] {
			outline.Top = append(outline.Top, t.Name)
		}
	}
	for _, name := range p.aheadOrder {
		if p.ahead[name] != nil {
			outline.Missing = append(outline.Missing, name)
		}
	}
	return outline, nil
}

// ListedTypes returns the text of each type that a list at the top level defines. It returns none for
// a text that is no list.
func ListedTypes(text string) (texts []string, _ error) {
	tree, err := new(Parser).readJSON(text, false)
	if err != nil || tree.Kind != jsontree.Array {
		return nil, err
	}
	for _, item := range tree.Items {
		if item.Kind == jsontree.Object && item.Member("name") != nil {
			texts = append(texts, string(item.Append(nil, jsontree.Style{})))
		}
	}
	return texts, nil
}
