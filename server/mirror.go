package server

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/coord/offsetmark"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/mirror"
	"kaas/mirror/report"
)

// mirrorPrincipal creates mirrored topics and commits their groups' offsets. It is a super user.
// Every client's principal begins with "User:", so none can have this one.
const mirrorPrincipal = offsetmark.Principal

// openMirror comes before anything is touched, because a failure is a mistake in the configuration.
func (s *Server) openMirror(context.Context) (err error) {
	if s.config.MirrorSourceConfig != "" && s.config.Dev {
		return errors.New("mirror.source.config: a broker in dev mode stores no topic configuration " +
			"and cannot mirror; start it without --dev")
	}
	s.mirrorCluster = &mirror.Cluster{NodeID: s.config.NodeID, Local: s.requestAsMirror}
	s.mirror, err = mirror.New(mirror.Options{
		Config: s.config, Logger: s.logger, Images: s.images, Cluster: s.mirrorCluster, Memory: s.memory,
		Logs: s.mirroredLogs, AllLogs: s.allLogs, EpochsRaised: s.leaderEpochsRaised, InCharge: s.inCharge,
	})
	if err == nil && s.config.MirrorSourceConfig != "" {
		s.certificates.Watch("mirror", s.mirror.Certificates)
	}
	return err
}

// startMirror also runs without a source, because a promotion needs none. Its place among the steps
// lets it stop before the partitions are handed over.
func (s *Server) startMirror(context.Context) error {
	if i := s.incarnation; i != nil {
		s.mirrorCluster.Peers, s.mirrorCluster.PeerAddress = i.peers, i.peerAddress
		s.mirrorCluster.ServePeers()
	}
	storage, err := s.mirrorStorage()
	if err != nil {
		return err
	}
	s.mirror.Start(storage)
	mirrorMetrics(s.registry, s.mirrorReport, s.mirror.CopiedBytes)
	s.onStop("mirroring", bounded(limits.StopStepTimeout, func() error {
		s.mirror.Stop()
		return nil
	}))
	return nil
}

// mirrorReport may be called once the broker has been created.
func (s *Server) mirrorReport() *report.Report { return s.mirror.Report() }

func (s *Server) mirroredLogs() []mirror.Log {
	var logs []mirror.Log
	for _, l := range s.broker.MirroredLogs() {
		logs = append(logs, mirror.Log(l))
	}
	return logs
}

func (s *Server) allLogs() []*logstore.Partition { return s.store.All() }

func (s *Server) leaderEpochsRaised() {
	if s.incarnation != nil {
		s.member.LeaderEpochsRaised()
	} else {
		s.broker.LeaderEpochsRaised()
	}
}

// inCharge reports whether this broker does the work that a cluster needs once.
func (s *Server) inCharge() bool {
	i := s.incarnation
	return i == nil || i.isController(i.log.Current())
}

func (s *Server) requestAsMirror(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	session := codec.Session{Principal: mirrorPrincipal, Listener: s.config.Listeners[0].Name}
	return s.broker.RequestAs(ctx, session, "kaas-mirror", request)
}

func (i *incarnation) peerAddress(node int32) string {
	if other := i.log.Current().OfNode(node); other != nil {
		return other.PeerAddress
	}
	return ""
}
