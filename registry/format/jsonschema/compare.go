package jsonschema

import (
	"slices"

	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/ecmaregex"
	"kaas/registry/format/jsondialect"
)

const (
	// pairSteps is the cost of a pair that is remembered, and findingSteps that of a finding. They
	// make the budget of steps a bound on memory too.
	pairSteps    = 10
	findingSteps = 4
	// bytesPerStep is the length of text that one step compares or hashes.
	bytesPerStep = 128
)

// checker compares two schemas keyword by keyword. It refuses a pair where Confluent's registry does.
// Where that registry passes a pair without proof that the reader accepts all of the writer's values,
// the checker passes it with a warning. A verdict without findings is therefore such a proof.
//
// A recursive schema leads back to a pair that is still being compared. That pair is assumed to be
// clean. If it then turns out worse, the outcomes that relied on it are wrong, so the check starts
// another round in which it assumes what it found. Assumptions only get worse, so the rounds end.
type checker struct {
	lenient bool
	steps   int
	err     error

	// done has the outcomes of this round, and the refusals of all rounds.
	done map[pair]*outcome
	// open has the pairs that are being compared.
	open map[pair]*openPair
	// assumed has the outcomes that were worse than assumed.
	assumed map[pair]*outcome
	// misjudged asks for another round.
	misjudged bool
	// nesting is the number of arrays and objects around the values that are being compared.
	nesting int

	// equal remembers the results of same.
	equal    map[pair]bool
	patterns map[string]*ecmaregex.Pattern
	matcher  ecmaregex.Matcher
}

type openPair struct {
	nesting  int
	reliedOn bool
}

func canRead(reader, writer *graph, o format.CheckOptions) (*outcome, error) {
	c := &checker{
		lenient:  o.Lenient,
		done:     map[pair]*outcome{},
		open:     map[pair]*openPair{},
		assumed:  map[pair]*outcome{},
		equal:    map[pair]bool{},
		patterns: map[string]*ecmaregex.Pattern{},
	}
	for {
		c.misjudged = false
		out := c.compare(reader.root, writer.root)
		if c.err != nil || !c.misjudged || out.severity == refused {
			return out, c.err
		}
		c.spend(len(c.done))
		for p, earlier := range c.done {
			if earlier.severity != refused {
				delete(c.done, p)
			}
		}
	}
}

// spend returns false when the budget is used up. Results mean nothing from then on.
func (c *checker) spend(steps int) bool {
	c.steps += steps
	if c.err == nil && c.steps > limits.JSONSchemaCheckSteps {
		c.err = jsondialect.TooComplex("the comparison takes more than %d steps; use fewer branches in oneOf, anyOf and "+
			"allOf, or the compatibility level NONE", limits.JSONSchemaCheckSteps)
	}
	return c.err == nil
}

func (c *checker) compare(reader, writer *node) *outcome {
	p := pair{reader, writer}
	if out := c.done[p]; out != nil {
		c.spend(1)
		return out
	}
	if !c.spend(1) || reader.kind == kindAny || writer.kind == kindNever {
		return &outcome{pair: p}
	}
	if open := c.open[p]; open != nil {
		return c.assume(p, open)
	}
	out := &outcome{pair: p}
	if reader.isLeaf() && writer.isLeaf() {
		// These are cheap, and a oneOf of constants has very many pairs of them.
		c.compareKinds(out, reader, writer)
		c.spend(findingSteps * len(out.entries))
		return out
	}
	if len(c.open) >= limits.JSONSchemaCheckDepth {
		c.err = jsondialect.TooComplex("its subschemas and $ref are nested more than %d levels deep", limits.JSONSchemaCheckDepth)
		return out
	}
	open := &openPair{nesting: c.nesting}
	c.open[p] = open
	if !c.same(reader, writer) {
		c.compareKinds(out, reader, writer)
	}
	delete(c.open, p)
	c.spend(pairSteps + findingSteps*len(out.entries))
	c.done[p] = out
	if open.reliedOn && out.severity > c.assumption(p).severity {
		c.assumed[p] = out
		c.misjudged = true
	}
	return out
}

func (n *node) isLeaf() bool { return n.parts == nil && n.object == nil && n.array == nil }

func (c *checker) assumption(p pair) *outcome {
	if out := c.assumed[p]; out != nil {
		return out
	}
	return &outcome{pair: p}
}

// assume returns the outcome of a pair that is reached again while it is being compared.
func (c *checker) assume(p pair, open *openPair) *outcome {
	if open.nesting < c.nesting {
		open.reliedOn = true
		return c.assumption(p)
	}
	// The cycle does not lead to a smaller value, so an assumption would prove itself.
	out := &outcome{}
	out.warn("REFERENCE_CYCLE", step{}, "A subschema refers to itself outside any property or item, "+
		"so the reader and the writer cannot be compared there")
	return out
}

// compareInner compares the schemas of a property or an item.
func (c *checker) compareInner(reader, writer *node) *outcome {
	c.nesting++
	defer func() { c.nesting-- }()
	return c.compare(reader, writer)
}

func (c *checker) compareKinds(out *outcome, reader, writer *node) {
	switch {
	case reader.kind == kindUnevaluated:
		out.include(step{}, c.compare(reader.parts[0], writer))
		if reader.parts[1].kind != kindAny || reader.parts[2].kind != kindAny {
			out.warn("UNEVALUATED_NOT_CHECKED", step{}, "The reader has unevaluatedProperties or unevaluatedItems, "+
				"which may refuse values of the writer")
		}
	case writer.kind == kindUnevaluated:
		out.include(step{}, c.compare(reader, writer.parts[0]))
	case reader.isCombined() || writer.isCombined():
		c.compareCombined(out, reader, writer)
	case reader.kind != writer.kind:
		refuseType(out, reader, writer)
	case reader.kind == kindEnum:
		c.compareEnums(out, reader, writer)
	case reader.kind == kindNot:
		c.compareNot(out, reader, writer)
	case reader.kind == kindIf:
		c.compareIf(out, reader, writer)
	default:
		c.compareTyped(out, reader, writer)
	}
}

func refuseType(out *outcome, reader, writer *node) {
	out.refuse("TYPE_CHANGED", step{}, "The reader has %v, and the writer has %v", reader, writer)
}

func (c *checker) compareTyped(out *outcome, reader, writer *node) {
	switch {
	case reader.integer && !writer.integer:
		out.refuse("TYPE_NARROWED", step{}, "The reader has an integer, and the writer has a number")
	case writer.untyped && !reader.untyped:
		out.warn("TYPE_ADDED", step{keyword: "type"}, "The reader needs %v, and the writer names no type", reader)
	}
	c.compareBounds(out, reader, writer)
	switch reader.kind {
	case kindString:
		c.compareStrings(out, reader, writer)
	case kindArray:
		c.compareArrays(out, reader, writer)
	case kindObject:
		c.compareObjects(out, reader.object, writer.object)
	}
}

func (c *checker) compareStrings(out *outcome, reader, writer *node) {
	c.spend((len(reader.pattern) + len(reader.format)) / bytesPerStep)
	switch at := (step{keyword: "pattern"}); {
	case reader.pattern == "" || reader.pattern == writer.pattern:
	case writer.pattern == "":
		out.refuse("PATTERN_ADDED", at, "The reader has the pattern %.100q, and the writer has none", reader.pattern)
	default:
		out.refuse("PATTERN_CHANGED", at, "The reader has the pattern %.100q, and the writer has %.100q",
			reader.pattern, writer.pattern)
	}
	if reader.format != "" && reader.format != writer.format {
		out.warn("FORMAT_CHANGED", step{keyword: "format"}, "The reader has the format %.100q, which the writer "+
			"lacks and some validators enforce", reader.format)
	}
}

func (c *checker) compareEnums(out *outcome, reader, writer *node) {
	lost, isLost := c.firstMissing(writer.values, reader.values)
	if !isLost {
		return
	}
	rule := "ENUM_ARRAY_NARROWED"
	if _, isGained := c.firstMissing(reader.values, writer.values); isGained {
		rule = "ENUM_ARRAY_CHANGED"
	}
	out.refuse(rule, step{keyword: "enum"}, "The writer allows the value %.100s, and the reader does not", lost)
}

// has searches a sorted list.
func (c *checker) has(sorted []string, text string) bool {
	c.spend(1 + len(text)/bytesPerStep)
	_, found := slices.BinarySearch(sorted, text)
	return found
}

// firstMissing returns a text that the sorted list lacks.
func (c *checker) firstMissing(texts, sorted []string) (string, bool) {
	for _, text := range texts {
		if !c.has(sorted, text) {
			return text, true
		}
	}
	return "", false
}

// compareNot exchanges the roles: the writer must exclude all that the reader excludes. The inner
// findings would name the wrong schemas, so they are summed up.
func (c *checker) compareNot(out *outcome, reader, writer *node) {
	inner := c.compare(writer.parts[0], reader.parts[0])
	out.report(inner.severity, "NOT_TYPE_EXTENDED", step{keyword: "not"},
		"The reader's \"not\" may exclude values that the writer's does not")
}

// compareIf only warns. Confluent's registry does not look into conditions.
func (c *checker) compareIf(out *outcome, reader, writer *node) {
	if !c.same(reader.parts[0], writer.parts[0]) {
		out.warn("CONDITION_CHANGED", step{keyword: "if"}, "The reader and the writer have different conditions")
		return
	}
	out.includeUpTo(warned, step{keyword: "then"}, c.compare(reader.parts[1], writer.parts[1]))
	out.includeUpTo(warned, step{keyword: "else"}, c.compare(reader.parts[2], writer.parts[2]))
}

// same reports whether two subschemas differ only in annotations and in where they use $ref.
func (c *checker) same(reader, writer *node) bool {
	if reader.digest != writer.digest {
		return false
	}
	start := pair{reader, writer}
	if equal, known := c.equal[start]; known {
		return equal
	}
	// reachedFrom leads from a difference back to the start. All pairs on that way differ too.
	reachedFrom := map[pair]pair{start: {}}
	for queue := []pair{start}; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		equal, known := c.equal[p]
		if equal {
			continue
		}
		if known || p.reader.digest != p.writer.digest || !c.spend(pairSteps/2) {
			for ; p != (pair{}); p = reachedFrom[p] {
				c.equal[p] = false
			}
			return false
		}
		writerChildren := p.writer.children()
		c.spend(len(writerChildren))
		for i, child := range p.reader.children() {
			next := pair{*child, *writerChildren[i]}
			if _, seen := reachedFrom[next]; !seen {
				reachedFrom[next] = p
				queue = append(queue, next)
			}
		}
	}
	for p := range reachedFrom {
		c.equal[p] = true
	}
	return true
}
