package limits

import "time"

// Bounds of the client commands.
const (
	// ClientConnectTimeout is how long a command waits for its first response, so that a wrong address is reported quickly.
	ClientConnectTimeout = 10 * time.Second
	// ClientDecodeBytes is the largest key or value that consume decodes, or reads in a filter.
	ClientDecodeBytes = 16 << 20
	// ClientMarkdownBytes is the most that kaas diff prints as Markdown. GitHub takes 65,536 characters in a comment.
	ClientMarkdownBytes = 60_000
	// ClientPlanAttempts is how often in a row kaas diff and kaas apply plan while others change the same resources.
	ClientPlanAttempts = 8
	// ClientMergeBytes is how much consume holds back to merge partitions by time before it pauses
	// those that are ahead. At four times as much it gives up the order.
	ClientMergeBytes = 64 << 20
	// ClientSecretBytes is the longest password or token that is read from a file.
	ClientSecretBytes = 64 << 10
	// SchemaSearchEntries is how many files and directories a command looks at to find the imports of
	// schema files. The search widens from the importing file, and may reach a whole repository.
	SchemaSearchEntries = 1_000_000
)
