package docs

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// limit is one evaluated constant of internal/limits.
type limit struct {
	name, value string
	doc         string // the first paragraph of its comment
}

// description is what follows "NAME is" in the comment. Any other comment may be about another constant.
func (l limit) description() (string, error) {
	text, ok := strings.CutPrefix(l.doc, l.name+" is ")
	if !ok {
		return "", fmt.Errorf("limitSections lists %s, so its comment must begin with %q", l.name, l.name+" is")
	}
	return upperFirst(text), nil
}

// Limits returns docs/reference/limits.md, given the source directory of internal/limits.
func Limits(dir string) ([]byte, error) {
	rest, err := readLimits(dir)
	if err != nil {
		return nil, err
	}
	b := newPage("limits.md")
	for _, section := range limitSections {
		fmt.Fprintf(b, "\n## %s\n\n", section.title)
		if intro := limitIntroductions[section.title]; intro != "" {
			b.WriteString(intro + "\n\n")
		}
		b.WriteString("| limit | value | description |\n|---|---|---|\n")
		for name := range strings.FieldsSeq(section.names) {
			i := slices.IndexFunc(rest, func(l limit) bool { return l.name == name })
			if i < 0 {
				return nil, fmt.Errorf("limitSections lists %s twice, or %s has no such constant", name, dir)
			}
			description, err := rest[i].description()
			if err != nil {
				return nil, err
			}
			fmt.Fprintf(b, "| `%s` | %s | %s |\n", name, rest[i].value, escape(description))
			rest = slices.Delete(rest, i, i+1)
		}
	}
	return b.Bytes(), nil
}

// readLimits type-checks the package and returns its exported constants in source order.
func readLimits(dir string) ([]limit, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	fset := token.NewFileSet()
	var files []*ast.File
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(fset, path, nil, parser.ParseComments)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	pkg, err := (&types.Config{Importer: durationImporter{}}).Check("limits", fset, files, nil)
	if err != nil {
		return nil, err
	}
	var all []limit
	for _, file := range files {
		var declDoc *ast.CommentGroup
		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.GenDecl:
				declDoc = node.Doc
			case *ast.ValueSpec:
				doc := node.Doc
				if doc == nil {
					doc = declDoc
				}
				paragraph, _, _ := strings.Cut(doc.Text(), "\n\n")
				for _, name := range node.Names {
					if c, ok := pkg.Scope().Lookup(name.Name).(*types.Const); ok && c.Exported() {
						all = append(all, limit{c.Name(), limitValue(c), strings.Join(strings.Fields(paragraph), " ")})
					}
				}
			}
		}
	}
	return all, nil
}

// durationImporter provides time.Duration and its units, which is all that internal/limits
// imports. Type-checking the real package from source would take seconds.
type durationImporter struct{}

func (durationImporter) Import(path string) (*types.Package, error) {
	if path != "time" {
		return nil, fmt.Errorf("internal/limits may import only time, not %s", path)
	}
	pkg := types.NewPackage("time", "time")
	duration := types.NewNamed(types.NewTypeName(token.NoPos, pkg, "Duration", nil), types.Typ[types.Int64], nil)
	pkg.Scope().Insert(duration.Obj())
	for name, unit := range map[string]time.Duration{
		"Nanosecond": time.Nanosecond, "Microsecond": time.Microsecond, "Millisecond": time.Millisecond,
		"Second": time.Second, "Minute": time.Minute, "Hour": time.Hour,
	} {
		pkg.Scope().Insert(types.NewConst(token.NoPos, pkg, name, duration, constant.MakeInt64(int64(unit))))
	}
	pkg.MarkComplete()
	return pkg, nil
}

// limitValue formats a constant in the unit that its type or its name implies.
func limitValue(c *types.Const) string {
	n, exact := constant.Int64Val(constant.ToInt(c.Val()))
	switch name := c.Name(); {
	case !exact:
		return c.Val().String()
	case c.Type().String() == "time.Duration":
		return inUnits(n, timeUnits)
	case strings.HasSuffix(name, "Ms"):
		return inUnits(n*int64(time.Millisecond), timeUnits)
	case strings.HasSuffix(name, "Seconds"):
		return inUnits(n*int64(time.Second), timeUnits)
	case strings.HasSuffix(name, "BytesPerSecond"):
		return inUnits(n, byteUnits) + "/s"
	case strings.Contains(name, "Bytes"):
		return inUnits(n, byteUnits)
	case strings.HasSuffix(name, "Percent"):
		return withCommas(n) + "%"
	case strings.HasSuffix(name, "Share"):
		return "1/" + withCommas(n)
	}
	return withCommas(n)
}

type unit struct {
	size int64
	name string
}

var (
	byteUnits = []unit{{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}, {1, "bytes"}}
	timeUnits = []unit{
		{int64(time.Hour), "h"}, {int64(time.Minute), "min"}, {int64(time.Second), "s"},
		{int64(time.Millisecond), "ms"}, {int64(time.Microsecond), "µs"}, {1, "ns"},
	}
)

// inUnits uses the largest unit that divides n, so no value is rounded.
func inUnits(n int64, units []unit) string {
	u := units[slices.IndexFunc(units, func(u unit) bool { return n%u.size == 0 })]
	return withCommas(n/u.size) + " " + u.name
}

func withCommas(n int64) string {
	if n > -1000 && n < 1000 {
		return strconv.FormatInt(n, 10)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), max(n%1000, -(n%1000)))
}
