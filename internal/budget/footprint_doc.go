package budget

// MERGED footprint finds the memory limit and the open file limit that the process runs under.
