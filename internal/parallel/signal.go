package parallel

// Signal wakes the goroutine that receives from c, and never blocks. With a capacity of one, the
// signals that arrive while the receiver is busy become a single one.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
