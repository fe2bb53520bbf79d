package lint

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"kaas/internal/testkit/testutil"
)

var (
	inlineLink     = regexp.MustCompile(`\]\(([^)\s]+)(?:\s+"[^"]*")?\)`)
	linkDefinition = regexp.MustCompile(`(?m)^\[[^\]^]+\]:[ \t]+(\S+)`)
	heading        = regexp.MustCompile(`(?m)^ {0,3}#{1,6}[ \t]+(.*?)(?:[ \t]+#+)?[ \t]*$`)
	htmlAnchor     = regexp.MustCompile(`<a (?:id|name)="([^"]+)"`)
	codeFence      = regexp.MustCompile("^(```+|~~~+)")
	notInSlug      = regexp.MustCompile(`[^\pL\pM\p{Nd}_ -]`)
)

// withoutCodeBlocks drops fenced blocks, where a shell comment looks like a heading.
func withoutCodeBlocks(page []byte) string {
	var prose strings.Builder
	open := ""
	for line := range strings.Lines(string(page)) {
		trimmed := strings.TrimSpace(line)
		fence := codeFence.FindString(trimmed)
		switch {
		case open == "" && fence == "":
			prose.WriteString(line)
		case open == "":
			open = fence
		case fence == trimmed && strings.HasPrefix(fence, open):
			open = ""
		}
	}
	return prose.String()
}

// anchors returns a page's anchors as GitHub makes them: a heading in lower case, without
// punctuation, with a hyphen for each space, and with a number if that anchor is taken.
func anchors(page []byte) []string {
	prose := withoutCodeBlocks(page)
	var all []string
	for _, match := range heading.FindAllStringSubmatch(prose, -1) {
		text := strings.ToLower(inlineLink.ReplaceAllString(match[1], ""))
		slug := strings.ReplaceAll(notInSlug.ReplaceAllString(text, ""), " ", "-")
		anchor := slug
		for n := 1; slices.Contains(all, anchor); n++ {
			anchor = fmt.Sprintf("%s-%d", slug, n)
		}
		all = append(all, anchor)
	}
	for _, match := range htmlAnchor.FindAllStringSubmatch(prose, -1) {
		all = append(all, match[1])
	}
	return all
}

// followLink returns an error unless a link on the page from leads to a file, and to an anchor in it.
func followLink(files fs.FS, from, link string) error {
	target, err := url.Parse(link)
	if err != nil || target.IsAbs() {
		return err
	}
	file := from
	if target.Path != "" {
		file = path.Join(path.Dir(from), target.Path)
	}
	if target.Fragment == "" || path.Ext(file) != ".md" {
		_, err := fs.Stat(files, file)
		return err
	}
	page, err := fs.ReadFile(files, file)
	if err != nil {
		return err
	}
	if !slices.Contains(anchors(page), target.Fragment) {
		return fmt.Errorf("%s has no heading with that anchor", file)
	}
	return nil
}

func brokenLinks(t *testing.T, files fs.FS, file string) []error {
	t.Helper()
	page, err := fs.ReadFile(files, file)
	testutil.Must(t, err)
	prose := withoutCodeBlocks(page)
	var broken []error
	for _, syntax := range []*regexp.Regexp{inlineLink, linkDefinition} {
		for _, match := range syntax.FindAllStringSubmatch(prose, -1) {
			if err := followLink(files, file, match[1]); err != nil {
				broken = append(broken, fmt.Errorf("%s links to %s: %w", file, match[1], err))
			}
		}
	}
	return broken
}

func TestLinksInDocumentsLeadSomewhere(t *testing.T) {
	t.Parallel()
	for _, file := range userDocuments(t) {
		for _, err := range brokenLinks(t, os.DirFS("."), file) {
			t.Error(err)
		}
	}
}

func TestAnchorsAsOnGitHub(t *testing.T) {
	t.Parallel()
	for page, want := range map[string]string{
		"# What's new?":                        "whats-new",
		"## `log.dirs` & `__consumer_offsets`": "logdirs--__consumer_offsets",
		"### Größe: kill -9 ###":               "größe-kill--9",
		"# See [the guide](guide.md)":          "see-the-guide",
		"# A\n# A\n# A-1\n# A":                 "a a-1 a-1-1 a-2",
		"```sh\n# comment\n```\n# B":           "b",
		"````\n```\n# comment\n````\n# B":      "b",
		"    # comment\n#word":                 "",
		`<a id="own"></a>`:                     "own",
	} {
		if got := strings.Join(anchors([]byte(page)), " "); got != want {
			t.Errorf("%q has the anchors %q, want %q", page, got, want)
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int{
		"[a](#here) [b](../other.md#there) [c](../guide)": 0,
		"[a](https://example.com/page.md#any)":            0,
		"[a](#there)":                                     1,
		"[a](../other.md#here)":                           1,
		`[a](../other.md#here "title")`:                   1,
		"[a]: ../other.md#here":                           1,
		"[a](missing.md) [b](missing.md#here)":            2,
	} {
		files := fstest.MapFS{
			"guide/page.md": {Data: []byte("# Here\n" + text)},
			"other.md":      {Data: []byte("# There\n")},
		}
		if got := brokenLinks(t, files, "guide/page.md"); len(got) != want {
			t.Errorf("%s: %v, want %d broken links", text, got, want)
		}
	}
}
