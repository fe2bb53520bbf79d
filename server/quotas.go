package server

import (
	"context"
	"log/slog"

	"kaas/meta"
)

func (s *Server) startQuotaReconciler(ctx context.Context) error {
	if s.reconcilers == nil {
		return nil
	}
	return s.reconcilers.StartQuotas(ctx, s.applyQuotas)
}

// applyQuotas publishes the image last, because AlterClientQuotas waits for it.
func (s *Server) applyQuotas(configs meta.NamedConfigs) {
	if err := s.quotas.SetEntities(configs); err != nil {
		s.logger.Warn("some KafkaQuota resources cannot be applied", slog.Any("error", err))
	}
	s.images.SetConfigs(meta.KindQuota, configs)
}

func (s *Server) limitIPConnectionRate(context.Context) error {
	s.network.LimitIPConnectionRate(s.quotas.ConnectionRate)
	return nil
}
