// Package healthsocket lets kaas health find a broker or operator on the same machine and ask
// whether it is ready.
//
// A container's health check knows nothing of the configuration: http.address may be off, have
// another port or use TLS, and every listener may need a login. So each process also answers on a
// Unix socket in Linux's abstract namespace, which needs no writable file and ends with the process.
//
// Its name is @kaas-health/NAMESPACE/PID, with the inode of the pid namespace. Containers that share
// a network, such as the host's, therefore see only their own processes. The answer is the line
// "ready" or "not ready", and after the latter the reasons.
package healthsocket
