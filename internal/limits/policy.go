package limits

// Bounds of the policies of admin requests.
const (
	// PolicyCost is the maximum CEL cost of one policy evaluation. A comparison or field access costs
	// 1, and a regular expression or a loop over a map costs its length.
	//
	// An expression over a topic's 30 overrides takes a few hundred.
	PolicyCost = 100_000
	// PolicyInterruptCheck is after how many steps of a loop the time is looked at.
	PolicyInterruptCheck = 100
	// PolicyTimeoutMs is the time limit of one policy evaluation.
	//
	// It covers work that the cost does not count.
	PolicyTimeoutMs = 200
)
