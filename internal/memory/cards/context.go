package cards

import "github.com/oomfleet/oomfleet/proto"

// A CUDA context grows with the threads that a card runs at once. An ESMFold process on an H200 was measured at 688 MiB,
// and published readings of other families follow that proportion to within 40 MiB:
//
//	family     card          in proportion  read  source
//	Turing     T4                      104   142  public out-of-memory messages
//	Ampere     RTX A4000               188   210  DengKaiCQ/VGGT-Long#6
//	           RTX 3090                320   325  public out-of-memory messages
//	           A100                    562   512  Kwai-Keye/Keye#11; 501 in TianheWu/CoSeR#10
//	Ada        RTX 4060                 93   115  ESRSchao/EdgeRegNet#2; at most 107 in the data of Stone-ResearchLife/xMem
//	           RTX 4090                500   504  public out-of-memory messages
//	           RTX 6000 Ada            555   429  DINGYANB/MTVCrafter#21
//	Blackwell  RTX 5090                664   614  gpu-setup.md of danielLuo2/bioharbor; 595 in Wan-Video/Wan2.1#465
//	           RTX 5090                664   619  TrajectoryCrafter/TrajectoryCrafter#20
//
// A message gives the context as the process's memory less what PyTorch has reserved. A job that loads more kernels
// holds more: in public logs of the RTX 5090, LoRA training held 730 MiB, and a server with CUDA graphs 722.
const (
	measuredContext = 688 * proto.MiB
	measuredThreads = 132 * 2048
	// contextAllowance is added for a job that loads more kernels, as far as that stays below the measured context.
	contextAllowance = 64 * proto.MiB
)

// Context returns what a PyTorch process is taken to hold outside its allocator. That is on the safe side.
// A card that the table lacks gets the H200's amount.
func (c Card) Context() proto.Bytes {
	model, _ := Lookup(c.Name)
	fromReadings := map[string]proto.Bytes{
		"T4": 208, "RTX 3090": 392, "RTX 4090": 568, "RTX 5090": 730, "RTX 5090 D": 730,
	}
	if mib, isRead := fromReadings[model.Name]; isRead {
		return mib * proto.MiB
	}
	threads := Threads(model.Name)
	if threads == 0 {
		return measuredContext
	}
	share := (measuredContext * proto.Bytes(threads) / measuredThreads).RoundDown(proto.MiB)
	return max(share, min(share+contextAllowance, measuredContext))
}

// Threads returns how many threads a card of All runs at once; 0 if that is not known.
// Multiprocessors are counted as in package virtualgpu.
func Threads(name string) int {
	const turing, consumer, server = 1024, 1536, 2048 // of one multiprocessor
	return map[string]int{
		"T4": 40 * turing, "A100": 108 * server, "A100 80GB": 108 * server, "H100": 132 * server, "H100 NVL": 132 * server,
		"H200": 132 * server, "B200": 148 * server,
		"A10": 72 * consumer, "A10G": 80 * consumer, "A40": 84 * consumer, "RTX A5000": 64 * consumer, "RTX A6000": 84 * consumer,
		"RTX 3060": 28 * consumer, "RTX 3080": 68 * consumer, "RTX 3090": 82 * consumer,
		"L4": 58 * consumer, "L40S": 142 * consumer, "RTX 6000 Ada": 142 * consumer,
		"RTX 4060": 24 * consumer, "RTX 4070": 46 * consumer, "RTX 4080": 76 * consumer, "RTX 4090": 128 * consumer,
		"RTX 5070": 48 * consumer, "RTX 5070 Ti": 70 * consumer, "RTX 5080": 84 * consumer, "RTX 5090": 170 * consumer,
		"RTX 5090 D": 170 * consumer, "RTX PRO 6000": 188 * consumer,
	}[name]
}
