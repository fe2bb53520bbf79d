package records

import (
	"math"

	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"
	"cel.dev/cel-go/interpreter"
)

var arithmetic = map[string]func(a, b ref.Val) ref.Val{
	operators.Add:      operator(traits.Adder.Add),
	operators.Subtract: operator(traits.Subtractor.Subtract),
	operators.Multiply: operator(traits.Multiplier.Multiply),
	operators.Divide:   operator(traits.Divider.Divide),
	operators.Modulo:   modulo,
}

// mixNumbers lets arithmetic take numbers of different types, which CEL refuses. One field can be
// 20 in one record and 19.99 in the next, and value.price * 2 must work for both.
func mixNumbers(step interpreter.Interpretable) (interpreter.Interpretable, error) {
	call, ok := step.(interpreter.InterpretableCall)
	if !ok || arithmetic[call.Function()] == nil {
		return step, nil
	}
	apply := arithmetic[call.Function()]
	return interpreter.NewCall(call.ID(), call.Function(), call.OverloadID(), call.Args(), func(args ...ref.Val) ref.Val {
		return apply(commonType(args[0], args[1]))
	}), nil
}

func operator[T any](method func(T, ref.Val) ref.Val) func(a, b ref.Val) ref.Val {
	return func(a, b ref.Val) ref.Val {
		if receiver, ok := a.(T); ok {
			return method(receiver, b)
		}
		return types.MaybeNoSuchOverloadErr(a)
	}
}

func modulo(a, b ref.Val) ref.Val {
	if isA[types.Double](a) && isA[types.Double](b) {
		return types.Double(math.Mod(float64(a.(types.Double)), float64(b.(types.Double))))
	}
	return operator(traits.Modder.Modulo)(a, b)
}

// commonType keeps two integers exact if one of their types holds both.
func commonType(a, b ref.Val) (ref.Val, ref.Val) {
	if !isNumeric(a) || !isNumeric(b) || a.Type() == b.Type() {
		return a, b
	}
	if !isA[types.Double](a) && !isA[types.Double](b) {
		for _, integer := range [...]ref.Type{types.IntType, types.UintType} {
			x, y := a.ConvertToType(integer), b.ConvertToType(integer)
			if !types.IsError(x) && !types.IsError(y) {
				return x, y
			}
		}
	}
	return a.ConvertToType(types.DoubleType), b.ConvertToType(types.DoubleType)
}

func isNumeric(v ref.Val) bool {
	return isA[types.Int](v) || isA[types.Uint](v) || isA[types.Double](v)
}
