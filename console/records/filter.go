package records

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"cel.dev/cel-go/cel"
	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/env"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/interpreter"

	"kaas/internal/limits"
)

// filter is a CEL expression. It is also the activation, which parses only the variables that are used.
type filter struct {
	program  cel.Program
	patterns map[string]*pattern // of matches()
	maxBytes int

	// These belong to the current record.
	ctx       context.Context
	record    *Record
	variables map[string]any
	failure   error // of a document
}

var singleEquals = regexp.MustCompile(`[^=!<>]=[^=]`)

func compileFilter(expression string, maxBytes int) (*filter, error) {
	f := &filter{patterns: map[string]*pattern{}, maxBytes: maxBytes, variables: map[string]any{}}
	text := cel.StringType
	environment, err := cel.NewCustomEnv(
		// The library's matches() cannot be interrupted, and compiles any expression.
		cel.StdLib(cel.StdLibSubset(env.NewLibrarySubset().AddExcludedFunctions(&env.Function{Name: overloads.Matches}))),
		cel.Function(overloads.Matches, cel.MemberOverload("bounded_matches", []*cel.Type{text, text}, cel.BoolType, cel.BinaryBinding(f.matches))),
		cel.CrossTypeNumericComparisons(true), cel.OptionalTypes(),
		cel.Variable("key", cel.DynType), cel.Variable("value", cel.DynType), cel.Variable("headers", cel.MapType(text, text)),
		cel.Variable("topic", text), cel.Variable("partition", cel.IntType), cel.Variable("offset", cel.IntType), cel.Variable("timestamp", cel.TimestampType))
	if err != nil {
		panic(fmt.Sprintf("BUG: the environment of filters: %v", err))
	}
	compiled, issues := environment.Compile(expression)
	if issues.Err() != nil {
		first := issues.Errors()[0]
		hint := ""
		if singleEquals.MatchString(expression) && strings.Contains(first.Message, "'=") {
			hint = "; compare with =="
		}
		return nil, fmt.Errorf("column %d: %s%s", first.Location.Column()+1, first.Message, hint)
	}
	if result := compiled.OutputType(); !result.IsExactType(cel.BoolType) && !result.IsExactType(cel.DynType) {
		return nil, fmt.Errorf("it is of type %s, and must be true or false, such as value.amount > 100", result)
	}
	if err := f.compilePatterns(compiled); err != nil {
		return nil, err
	}
	f.program, err = environment.Program(compiled, cel.CustomDecorator(mixNumbers),
		cel.CostLimit(limits.SearchFilterCost), cel.InterruptCheckFrequency(limits.PolicyInterruptCheck))
	return f, err
}

func (f *filter) compilePatterns(compiled *cel.Ast) (err error) {
	const most = 8
	for _, call := range ast.MatchDescendants(ast.NavigateAST(compiled.NativeRep()), ast.FunctionMatcher(overloads.Matches)) {
		expression, ok := call.AsCall().Args()[0].AsLiteral().(types.String)
		if !ok || len(f.patterns) == most {
			return fmt.Errorf("matches() takes a regular expression in quotes, and may be used %d times", most)
		}
		if f.patterns[string(expression)], err = compilePattern(string(expression), false); err != nil {
			return fmt.Errorf("matches(): %w", err)
		}
	}
	return nil
}

func (f *filter) matches(text, expression ref.Val) ref.Val {
	p := f.patterns[string(expression.(types.String))]
	found := p.in(f.ctx, append([]byte{}, text.(types.String)...))
	if err := p.takeInterruption(); err != nil {
		return types.WrapErr(err)
	}
	return types.Bool(found)
}

func (f *filter) match(ctx context.Context, r *Record) (bool, error) {
	f.ctx, f.record, f.failure = ctx, r, nil
	defer clear(f.variables)
	result, _, err := f.program.ContextEval(ctx, f)
	if f.failure != nil {
		return false, f.failure
	}
	if err != nil {
		return false, fmt.Errorf("%.200v", err)
	}
	found, ok := result.(types.Bool)
	if !ok {
		return false, errors.New("the result is neither true nor false")
	}
	return bool(found), nil
}

// Parent implements interpreter.Activation.
func (*filter) Parent() interpreter.Activation { return nil }

// ResolveName implements interpreter.Activation.
func (f *filter) ResolveName(name string) (value any, known bool) {
	if value, known := f.variables[name]; known {
		return value, true
	}
	switch r := f.record; name {
	case "key":
		value = f.treeOf(&r.Key)
		if r.Key.Decoded == nil && !isA[traits.Indexer](value) && len(r.Key.Raw) > 0 && !isA[[]byte](value) {
			value = string(r.Key.Raw) // the key 42 is a name, not a number
		}
	case "value":
		value = f.treeOf(&r.Value)
	case "headers":
		headers := make(map[string]string, len(r.Headers))
		for _, h := range r.Headers {
			headers[string(h.Key)] = string(h.Value)
		}
		value = headers
	case "topic":
		value = r.Topic
	case "partition":
		value = int64(r.Partition)
	case "offset":
		value = r.Offset
	case "timestamp":
		value = time.UnixMilli(r.TimestampMs)
	default:
		return nil, false
	}
	f.variables[name] = value
	return value, true
}

func isA[T any](value any) bool {
	_, ok := value.(T)
	return ok
}

func (f *filter) treeOf(field *Field) any {
	if len(field.Raw) > f.maxBytes {
		return types.NewErr("it has %d bytes, and a filter reads at most %d", len(field.Raw), f.maxBytes)
	}
	switch text := field.Text(); {
	case text == nil:
		return nil
	case field.Decoded != nil && field.Decoded.Tree != nil:
		return field.Decoded.Tree()
	case !utf8.Valid(text):
		return text
	case !json.Valid(text):
		return string(text)
	default:
		return readDocument(f.ctx, text, &f.failure)
	}
}
