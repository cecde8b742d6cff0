package oldwording

import "strings"

// UnreadRecording begins the stored reason why a missing or damaged recording gave no prediction or memory model.
// Release 0.14.0 also stored it while the trace store's folder was only away.
const UnreadRecording = "the recording cannot be read: "

// IsForUnreadRecording reports whether that is why a prediction or a memory model was refused.
func IsForUnreadRecording(refused string) bool { return strings.Contains(refused, UnreadRecording) }
