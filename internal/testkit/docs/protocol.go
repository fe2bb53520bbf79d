package docs

import (
	"cmp"
	"fmt"
	"slices"

	"kaas/codec"
)

// Protocol returns docs/reference/protocol.md.
func Protocol(apis []codec.API) []byte {
	b := newPage("protocol.md")
	b.WriteString("\n| key | API | versions | handling | note |\n|---|---|---|---|---|\n")
	for _, api := range sortedAPIs(apis) {
		fmt.Fprintf(b, "| %d | %s | %s | %s | %s |\n", api.Key, api.Name, versions(api), class(api.Class), escape(api.Note))
	}
	return b.Bytes()
}

func sortedAPIs(apis []codec.API) []codec.API {
	sorted := slices.Clone(apis)
	slices.SortFunc(sorted, func(a, b codec.API) int { return cmp.Compare(a.Key, b.Key) })
	return sorted
}

func versions(api codec.API) string {
	if api.MinVersion == api.MaxVersion {
		return fmt.Sprintf("v%d", api.MinVersion)
	}
	return fmt.Sprintf("v%d–v%d", api.MinVersion, api.MaxVersion)
}

func class(c codec.Class) string {
	switch c {
	case codec.Inline:
		return "inline"
	case codec.TwoPhase:
		return "two-phase"
	case codec.Pool:
		return "pool"
	}
	panic(fmt.Sprintf("docs: no word for class %d", c))
}
