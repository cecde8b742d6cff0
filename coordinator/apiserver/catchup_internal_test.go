package apiserver

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

func TestASlowPlanDoesNotHoldUpTheOtherFindings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release := make(chan struct{})
		defer close(release)
		began := time.Now()
		plan := awaitPlan(func() *standing.Plan {
			<-release
			return &standing.Plan{}
		})
		if took := time.Since(began); took >= health.CheckTimeout || len(plan.Findings()) != 1 {
			t.Errorf("after %s, the findings are %v", took, plan.Findings())
		}
	})
}

func TestAPlansPanicReachesItsCaller(t *testing.T) {
	defer func() {
		if p := fmt.Sprint(recover()); !strings.Contains(p, "a broken invariant") {
			t.Errorf("the caller gets %s", p)
		}
	}()
	awaitPlan(func() *standing.Plan { panic("a broken invariant") })
}
