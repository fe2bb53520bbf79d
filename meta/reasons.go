package meta

// ReasonOutsidePrefixes is the reason of Ready=False for what kubernetes.namespace.prefixes refuses.
// For a user's ACL it begins the first entry of spec.unresolved, followed by ": ".
const ReasonOutsidePrefixes = "OutsidePrefixes"
