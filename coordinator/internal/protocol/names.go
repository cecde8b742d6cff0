package protocol

import (
	"time"

	"github.com/oomfleet/oomfleet/internal/status/health"
)

// The paths that more than one place needs.
const (
	BackupPath  = "/v1/backup"
	ClusterPath = "/v1/cluster"
	CollectPath = "/v1/traces/collect"
	HealthPath  = "/v1/health"
	JobsPath    = "/v1/jobs"
	ReportsPath = "/v1/reports"
	RestorePath = "/v1/restore"
)

const (
	// BackupType is the media type of a backup: gzip around a registry
	// snapshot (registry.View.WriteBackup).
	BackupType = "application/gzip"
	// ParquetType is the media type of a trace file.
	ParquetType = "application/vnd.apache.parquet"
)

// The headers of an answer that say where it stands, and the one by which a
// client that has written something asks for answers that know of it.
const (
	HeaderIndex   = "Oomfleet-Applied-Index"
	HeaderAge     = "Oomfleet-Age-Seconds"
	HeaderRole    = "Oomfleet-Role"
	HeaderAtLeast = "Oomfleet-Min-Index"
)

// HeaderKey is the header that makes all requests with one key one request.
const HeaderKey = "Idempotency-Key"

// ParamConsistent is the parameter by which a read asks for the leader's answer.
const ParamConsistent = "consistent"

// The roles of a node.
const (
	RoleLeader     = "leader"
	RoleFollower   = "follower"
	RoleCatchingUp = "catching up"
)

// PeerHealthTimeout is how long another coordinator has for its checks and its answer.
const PeerHealthTimeout = health.CheckTimeout + 2*time.Second

// MemberName names a member.
type MemberName struct {
	ID string `json:"id" doc:"the coordinator's id"`
}
