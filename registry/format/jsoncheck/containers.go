package jsoncheck

// checkChild applies the subschema of a keyword to an item or a member's value.
func (r *run) checkChild(n *node, keyword string, parent, at int) bool {
	if n.types == 0 {
		return r.fail(failure{reason: forbidden, keyword: keyword, at: at, numbers: [2]int{parent}})
	}
	return r.apply(n, at, noMarks)
}

// nextChild takes the token of the current item, or of the current member's value.
func (r *run) nextChild(f *frame, value int) {
	f.index++
	f.child = r.tape.Next(value)
}

func (r *run) checkItems(f *frame, rules *arrayRules) bool {
	count := r.tape.Count(f.at)
	if !r.checkCount(rules.count, count, f.at, "minItems", "maxItems") {
		return false
	}
	for ; f.index < count; r.nextChild(f, f.child) {
		schema, keyword := rules.rest, rules.restKeyword
		if f.index < len(rules.prefix) {
			schema, keyword = rules.prefix[f.index], "items"
		}
		if schema == nil {
			break
		}
		if !r.checkChild(schema, keyword, f.at, f.child) {
			return false
		}
		r.mark(f.seen, f.index)
	}
	if rules.unique {
		if first, second := r.findRepeat(f.at); second != 0 {
			return r.fail(failure{reason: repeatedItem, keyword: "uniqueItems", at: f.at, numbers: [2]int{first, second}})
		}
	}
	return true
}

func (r *run) checkContains(f *frame, rules *arrayRules) bool {
	for ; f.index < r.tape.Count(f.at); r.nextChild(f, f.child) {
		fits := r.apply(rules.contains, f.child, noMarks)
		if r.interrupted() {
			return false
		}
		if !fits {
			continue
		}
		f.found++
		if rules.containsEvaluates {
			r.mark(f.seen, f.index)
		}
	}
	minKeyword := "minContains"
	if rules.matches.least == 1 {
		minKeyword = "contains"
	}
	return r.checkCount(rules.matches, f.found, f.at, minKeyword, "maxContains")
}

func (r *run) checkMembers(f *frame, rules *objectRules) bool {
	count := r.tape.Count(f.at)
	if !r.checkCount(rules.count, count, f.at, "minProperties", "maxProperties") {
		return false
	}
	for ; f.index < count; r.nextChild(f, f.child+1) {
		if !r.resumes {
			name := r.tape.Text(f.child)
			if !r.spend(1 + len(name)/bytesPerStep) {
				return false
			}
			f.property = rules.find(name)
			f.part = 0
			f.evaluated = false
		}
		if !r.checkMember(f, rules) {
			return false
		}
		if f.evaluated {
			r.mark(f.seen, f.index)
		}
		if f.property != nil && f.property.required {
			f.found++ // counting is enough, because no name is repeated
		}
	}
	if f.found < len(rules.required) {
		return r.fail(failure{reason: missing, keyword: "required", at: f.at, rule: rules})
	}
	return true
}

// checkMember has these parts: the name, the property, each pattern, additionalProperties, and each
// dependent schema.
func (r *run) checkMember(f *frame, rules *objectRules) bool {
	const namePart, propertyPart, firstPattern = 0, 1, 2
	additionalPart := firstPattern + len(rules.patterns)
	p, name := f.property, f.child
	if f.part == namePart {
		if rules.names != nil && !r.checkChild(rules.names, "propertyNames", f.at, name) {
			return false
		}
		f.part++
	}
	if f.part == propertyPart {
		f.evaluated = p != nil && p.schema != nil
		if f.evaluated && !r.checkChild(p.schema, "properties", f.at, name+1) {
			return false
		}
		f.part++
	}
	for ; f.part < additionalPart; f.part++ {
		byPattern := rules.patterns[f.part-firstPattern]
		if !r.resumes && !r.matches(byPattern.pattern, r.tape.Text(name)) {
			continue
		}
		f.evaluated = true
		if !r.checkChild(byPattern.schema, "patternProperties", f.at, name+1) {
			return false
		}
	}
	if f.part == additionalPart {
		if !f.evaluated && rules.additional != nil {
			if !r.checkChild(rules.additional, "additionalProperties", f.at, name+1) {
				return false
			}
			f.evaluated = true
		}
		f.part++
	}
	return p == nil || len(p.needs)+len(p.dependents) == 0 || r.checkDependencies(f, additionalPart+1)
}

// checkDependencies takes the part of the first dependent schema.
func (r *run) checkDependencies(f *frame, firstPart int) bool {
	p := f.property
	for i := 0; i < len(p.needs) && !r.resumes; i++ {
		if r.findMember(&r.tape, f.at, p.needs[i]) == 0 {
			return r.fail(failure{reason: missingDependency, at: f.at, rule: p, numbers: [2]int{i, f.child}})
		}
	}
	for ; f.part < firstPart+len(p.dependents); f.part++ {
		if !r.apply(p.dependents[f.part-firstPart], f.at, f.seen) {
			return false
		}
	}
	return true
}
