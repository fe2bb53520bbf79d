// Package delaylink joins two new network namespaces by a link that delays every packet. TCP's
// windows and a client's round trips then cost what they cost between zones or regions. It needs
// root and /dev/net/tun; without them [New] returns [ErrUnavailable].
//
// Each namespace has a loopback device and one end of the link, and no route to anywhere else. The
// namespaces have no names, so the kernel removes them with their last process or socket, also if
// the caller is killed. Nothing is lost or reordered, and only CPU time limits the bandwidth.
//
// Two goroutines of the calling process carry the packets. A caller that keeps every P busy delays
// them further, so a benchmark with clients in its own process should raise GOMAXPROCS by two.
//
//	link, err := delaylink.New(2 * time.Millisecond)
//	defer link.Close()
//	broker := link.Server.Command(ctx, "kaas", "broker", ...) // listens on link.Server.Addr
//	client, err := kgo.NewClient(kgo.Dialer(link.Client.Dial), ...)
package delaylink
