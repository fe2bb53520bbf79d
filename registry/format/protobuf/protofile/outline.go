package protofile

import "github.com/bufbuild/protocompile/ast"

// ReadOutline returns the package of a text, and those of its imports that need a reference.
func ReadOutline(name, text string) (packageName string, imports []string, _ error) {
	if err := checkPunctuation(text); err != nil {
		return "", nil, err
	}
	tree, _, err := parseTree(name, text)
	if err != nil {
		return "", nil, err
	}
	for _, declaration := range tree.Decls {
		switch d := declaration.(type) {
		case *ast.PackageNode:
			packageName = string(d.Name.AsIdentifier())
		case *ast.ImportNode:
			if imported := d.Name.AsString(); confluentImport(imported) == "" && googleImport(imported) == nil {
				imports = append(imports, imported)
			}
		}
	}
	return packageName, imports, nil
}
