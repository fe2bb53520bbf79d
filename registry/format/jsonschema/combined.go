package jsonschema

import "slices"

// compareCombined judges a pair in which at least one side is an allOf, anyOf or oneOf.
func (c *checker) compareCombined(out *outcome, reader, writer *node) {
	switch {
	case !writer.isCombined() && reader.isSum():
		c.compareWithBranch(out, reader, writer)
	case !writer.isCombined():
		out.refuse("PRODUCT_TYPE_EXTENDED", step{}, "The reader has several conditions, such as a type with "+
			"an enum or an allOf, where the writer only has %v", writer)
	case !reader.isCombined() && writer.kind == kindAllOf:
		c.compareWithCondition(out, reader, writer)
	case !reader.isCombined() && len(writer.parts) == 1:
		out.include(step{}, c.compare(reader, writer.parts[0])) // a cycle of $ref
	case !reader.isCombined():
		out.refuse("TYPE_CHANGED", step{}, "The reader only has %v, where the writer has a choice of %d",
			reader, len(writer.parts))
	default:
		c.compareParts(out, reader, writer)
		if out.severity == refused {
			c.compareNested(out, reader, writer)
		}
		if out.severity == refused && reader.isSum() && c.provesByOnePart(reader, writer) {
			*out = outcome{pair: out.pair}
		}
	}
}

// best returns the candidate with the best outcome. Among refusals it takes only a pair of one kind,
// whose findings tell most. The index is -1 if there is none. pairOf skips a candidate with the zero pair.
func (c *checker) best(candidates []*node, pairOf func(*node) pair) (index int, best *outcome) {
	index = -1
	for i, candidate := range candidates {
		p := pairOf(candidate)
		if p == (pair{}) {
			c.spend(1)
			continue
		}
		inner := c.compare(p.reader, p.writer)
		if inner.severity == refused && p.reader.kind != p.writer.kind {
			continue
		}
		if best == nil || inner.severity < best.severity ||
			inner.severity == best.severity && len(inner.entries) < len(best.entries) {
			index, best = i, inner
		}
		if inner.severity == clean {
			break
		}
	}
	return index, best
}

// partStep leads to a part. An allOf or anyOf may stand for a schema's own keywords or its list of
// types, which have no place in the text, so only a oneOf appears in paths.
func partStep(n *node, index int) step {
	if n.kind != kindOneOf {
		return step{}
	}
	return indexed("oneOf", index)
}

// compareWithBranch passes if one of the reader's branches accepts the writer.
func (c *checker) compareWithBranch(out *outcome, reader, writer *node) {
	index, inner := c.best(reader.parts, func(branch *node) pair { return pair{branch, writer} })
	if index < 0 || inner.severity == refused {
		out.refuse("TYPE_CHANGED", step{}, "The writer has %v, which no branch of the reader accepts", writer)
	}
	if index >= 0 {
		c.includeBranch(out, reader, index, writer, inner)
	}
}

func (c *checker) includeBranch(out *outcome, reader *node, index int, writer *node, inner *outcome) {
	out.include(partStep(reader, index), inner)
	c.spend(len(reader.parts))
	branches := make([]int, len(reader.parts))
	for i := range branches {
		branches[i] = i
	}
	c.checkOverlap(out, reader, index, writer, branches)
}

// compareWithCondition passes if the reader accepts one of the conditions of the writer's allOf.
func (c *checker) compareWithCondition(out *outcome, reader, writer *node) {
	index, inner := c.best(writer.parts, func(condition *node) pair { return pair{reader, condition} })
	if index < 0 {
		refuseType(out, reader, writer)
		return
	}
	out.include(step{}, inner)
}

// compareNested replaces a refusal if one side only wraps the other's combination in its own. An
// example is a string with an enum that becomes one branch of a oneOf.
func (c *checker) compareNested(out *outcome, reader, writer *node) {
	try := func(wrapper *node, pairOf func(*node) pair) (int, *outcome) {
		index, inner := c.best(wrapper.parts, func(part *node) pair {
			if !part.isCombined() {
				return pair{}
			}
			return pairOf(part)
		})
		if index < 0 || inner.severity == refused {
			return -1, nil
		}
		*out = outcome{pair: out.pair}
		return index, inner
	}
	if reader.isSum() {
		if index, inner := try(reader, func(branch *node) pair { return pair{branch, writer} }); index >= 0 {
			c.includeBranch(out, reader, index, writer, inner)
			return
		}
	}
	if writer.kind == kindAllOf {
		if index, inner := try(writer, func(condition *node) pair { return pair{reader, condition} }); index >= 0 {
			out.include(step{}, inner)
		}
	}
}

// provesByOnePart reports whether one branch of the reader accepts all of the writer's values, or the
// reader all that meet one condition of the writer. Confluent's registry finds that if the other side is
// wrapped in a combination of one part, as generators write a $ref with a description. The graph has no
// such wrappers.
func (c *checker) provesByOnePart(reader, writer *node) bool {
	out := &outcome{}
	c.compareWithBranch(out, reader, writer)
	if out.severity == clean {
		return true
	}
	return writer.kind == kindAllOf && slices.ContainsFunc(writer.parts, func(condition *node) bool {
		return c.compare(reader, condition).severity == clean
	})
}

// compareParts gives each part of the shorter combination a part of its own in the other.
func (c *checker) compareParts(out *outcome, reader, writer *node) {
	readers, writers := len(reader.parts), len(writer.parts)
	switch {
	case reader.kind != writer.kind && reader.kind != kindAnyOf:
		out.refuse("COMBINED_TYPE_CHANGED", step{}, "The reader combines its subschemas as %v, and the writer as %v",
			reader, writer)
		return
	case reader.kind == kindAllOf && readers > writers:
		out.refuse("PRODUCT_TYPE_EXTENDED", step{}, "The reader has %d conditions, and the writer only %d", readers, writers)
	case writer.isSum() && readers < writers:
		out.refuse("SUM_TYPE_NARROWED", step{}, "The writer has a choice of %d, and the reader only of %d", writers, readers)
	}
	m := newMatching(c, reader.parts, writer.parts)
	// Clean pairs come first, so that a reordering gives no warning.
	if !m.extend(clean) && !m.extend(warned) {
		out.refuse("COMBINED_TYPE_SUBSCHEMAS_CHANGED", step{}, "The reader and the writer have subschemas in %v "+
			"that do not fit each other", reader)
		c.explainUnmatched(out, reader, m)
	}
	if out.severity == refused {
		return
	}
	// The writer's own oneOf keeps its values out of a branch that has not changed.
	var changed []int
	for r, w := range m.writerOf {
		if w < 0 || !c.same(reader.parts[r], writer.parts[w]) {
			changed = append(changed, r)
		}
	}
	for r, w := range m.writerOf {
		if w >= 0 {
			out.include(partStep(reader, r), c.compare(reader.parts[r], writer.parts[w]))
			c.checkOverlap(out, reader, r, writer.parts[w], changed)
		}
	}
}

// explainUnmatched adds the findings between the parts that are left over, since they name the field.
func (c *checker) explainUnmatched(out *outcome, reader *node, m *matching) {
	var left []*node
	for w, r := range m.readerOf {
		if r < 0 {
			left = append(left, m.writers[w])
		}
	}
	for r, w := range m.writerOf {
		if w >= 0 {
			continue
		}
		index, inner := c.best(left, func(writer *node) pair { return pair{reader.parts[r], writer} })
		if index >= 0 {
			out.include(partStep(reader, r), inner)
			left = slices.Delete(left, index, index+1)
		}
	}
}
