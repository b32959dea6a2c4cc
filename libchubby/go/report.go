package chubby

import "chubby.invalid/chubby.git/libchubby/go/internal/pb"

// mustReportLoss tells whether the application lost the lock because the lease ran out. The lease
// ends earlier here than in the cell, whose history would otherwise show a normal release. The
// caller holds the session's mutex.
func (l *Lock) mustReportLoss() bool { return l.lapsed && l.handedOver.Load() }

// closeLost gives back a lock that is counted in pendingReports.
func (s *session) closeLost(handle []byte) {
	s.closeWithReport(handle, &pb.HoldReport{Lost: true})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pendingReports--
}

// finalReport returns the report for EndSession, or nil. It covers all locks that are left.
func (s *session) finalReport() *pb.HoldReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	lost := s.pendingReports > 0
	for _, l := range s.locks {
		lost = lost || l.mustReportLoss()
	}
	if !lost {
		return nil
	}
	return &pb.HoldReport{Lost: true}
}
