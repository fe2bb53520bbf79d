package limits

import "time"

// Compatibility checks of the schema registry.
const (
	// RegistryCheckTime is how long one schema may be compared with a subject's earlier versions.
	// Each comparison has a limit of steps, but a subject can have thousands of versions.
	RegistryCheckTime = 10 * time.Second
	// RegistryCheckFindings is the number of problems, and of warnings, that a check reports.
	RegistryCheckFindings = 20
)
