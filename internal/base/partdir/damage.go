package partdir

// DamageName is the file that lists a partition's damaged batches. Package scrub owns it.
const DamageName = "kaas-damage"
