package jsoncheck

// checkChild applies the subschema of a keyword to an item or a member's value.
func (r *run) checkChild(n *node, keyword string, parent, at int) bool {
	if n.types == 0 {
		return r.fail(failure{reason: forbidden, keyword: keyword, at: at, numbers: [2]int{parent}})
	}
	return r.check(n, at, noMarks)
}

func (r *run) checkArray(rules *arrayRules, at int, seen marks) bool {
	count := r.tape.Count(at)
	if !r.checkCount(rules.count, count, at, "minItems", "maxItems") {
		return false
	}
	for i, item := 0, at+1; i < count; i, item = i+1, r.tape.Next(item) {
		schema, keyword := rules.rest, rules.restKeyword
		if i < len(rules.prefix) {
			schema, keyword = rules.prefix[i], "items"
		}
		if schema == nil {
			break
		}
		if !r.checkChild(schema, keyword, at, item) {
			return false
		}
		r.mark(seen, i)
	}
	if rules.unique {
		if first, second := r.findRepeat(at); second != 0 {
			return r.fail(failure{reason: repeatedItem, keyword: "uniqueItems", at: at, numbers: [2]int{first, second}})
		}
	}
	return rules.contains == nil || r.checkContains(rules, at, seen)
}

func (r *run) checkContains(rules *arrayRules, at int, seen marks) bool {
	found := 0
	for i, item := 0, at+1; i < r.tape.Count(at) && r.err == nil; i, item = i+1, r.tape.Next(item) {
		if !r.check(rules.contains, item, noMarks) {
			continue
		}
		found++
		if rules.containsEvaluates {
			r.mark(seen, i)
		}
	}
	minKeyword := "minContains"
	if rules.matches.least == 1 {
		minKeyword = "contains"
	}
	return r.checkCount(rules.matches, found, at, minKeyword, "maxContains")
}

func (r *run) checkObject(rules *objectRules, at int, seen marks) bool {
	count := r.tape.Count(at)
	if !r.checkCount(rules.count, count, at, "minProperties", "maxProperties") {
		return false
	}
	required := 0 // counting is enough, because no name is repeated
	for i, name := 0, at+1; i < count; i, name = i+1, r.tape.Next(name+1) {
		text := r.tape.Text(name)
		if !r.spend(1 + len(text)/bytesPerStep) {
			return false
		}
		p := rules.find(text)
		evaluated, fits := r.checkMember(rules, p, at, name)
		if !fits {
			return false
		}
		if evaluated {
			r.mark(seen, i)
		}
		if p == nil {
			continue
		}
		if p.required {
			required++
		}
		if len(p.needs)+len(p.dependents) > 0 && !r.checkDependencies(p, at, name, seen) {
			return false
		}
	}
	if required < len(rules.required) {
		return r.fail(failure{reason: missing, keyword: "required", at: at, rule: rules})
	}
	return true
}

// checkMember takes the token of a name, and that name's entry in the rules or nil.
func (r *run) checkMember(rules *objectRules, p *property, object, name int) (evaluated, fits bool) {
	if rules.names != nil && !r.checkChild(rules.names, "propertyNames", object, name) {
		return false, false
	}
	if p != nil && p.schema != nil {
		evaluated = true
		if !r.checkChild(p.schema, "properties", object, name+1) {
			return true, false
		}
	}
	for _, byPattern := range rules.patterns {
		if !r.matches(byPattern.pattern, r.tape.Text(name)) {
			continue
		}
		evaluated = true
		if !r.checkChild(byPattern.schema, "patternProperties", object, name+1) {
			return true, false
		}
	}
	if evaluated || rules.additional == nil {
		return evaluated, true
	}
	return true, r.checkChild(rules.additional, "additionalProperties", object, name+1)
}

func (r *run) checkDependencies(p *property, object, name int, seen marks) bool {
	for i, needed := range p.needs {
		if r.findMember(&r.tape, object, needed) == 0 {
			return r.fail(failure{reason: missingDependency, at: object, rule: p, numbers: [2]int{i, name}})
		}
	}
	for _, dependent := range p.dependents {
		if !r.check(dependent, object, seen) {
			return false
		}
	}
	return true
}
