package share

// MERGED sharesession keeps the share sessions of a broker (KIP-932). A session belongs to one member of
// a share group. It has the partitions that the member fetches from and the epoch of its next request,
// and it ends with the connection that opened it.
//
// One mutex guards all sessions. It is a leaf, and no callback runs under it.
