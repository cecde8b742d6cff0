// A stand-in for NVIDIA's libraries. It describes a card, hands out addresses and launches nothing.
//
// The functions have NVIDIA's names and follow their documented signatures, so no CUDA header is needed. A function
// declares only the leading parameters that it uses, which the calling conventions of x86-64 and Arm allow.
#pragma once
#define _GNU_SOURCE
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define API __attribute__((visibility("default")))
#define UNUSED __attribute__((unused))
#define MIB ((size_t)1 << 20)
// Stores a result through a pointer, and is the status of a call that has succeeded.
#define ANSWER(to, value) (*(to) = (value), SUCCESS)
// Exports a function of the same file under a second name.
#define ALIAS(name, function) API __typeof__(function) name __attribute__((alias(#function)))

typedef void* Handle;

// Status codes that the CUDA runtime and the driver share.
enum {
  SUCCESS = 0,
  INVALID_VALUE = 1,
  OUT_OF_MEMORY = 2,
  NOT_INITIALIZED = 3,
  NO_DEVICE = 100,
  INVALID_DEVICE = 101,
  NOT_SUPPORTED = 801
};
enum { MAX_CARDS = 64, MAX_PROCESSES = 512, PATH_SIZE = 4096 };
// The newest CUDA that the driver claims to support: higher than that of any wheel.
enum { DRIVER_CUDA_VERSION = 13090 };
#define DRIVER_VERSION "0.0.0-virtual"
// Speeds and sensors decide no allocation, but profilers and loggers read them and divide by them.
enum { CLOCK_KHZ = 2000000, BUS_BITS = 512, IDLE_CELSIUS = 30, IDLE_WATTS = 50, MAX_WATTS = 300 };

// The machine's cards, which are all alike. GPU.Environ in Go writes these fields in this order.
typedef struct {
  int major, minor, processors, threads_per_processor, blocks_per_processor, shared_per_processor, shared_per_block, l2;
  size_t total, context;
  size_t reserved;  // the driver's own memory, which only NVML and nvidia-smi add to the total
  int count, limited;
  unsigned machine;  // makes UUIDs differ between virtual machines
  char name[96];
  const char* folder;
} Card;
extern Card card;

// What one living process holds of one card, context included.
typedef struct {
  unsigned pid;
  size_t bytes;
} Usage;

// machine.c. Cards are numbered as NVML does here; everywhere else, devices are numbered as CUDA does.
void write_uuid(int card_index, char* text, size_t size);
int list_usage(int card_index, Usage* list);
size_t sum_usage(int card_index);
size_t read_desktop(void);
bool imitates_wsl(void);
void publish_usage(int card_index, size_t bytes);
void report(const char* kind, const char* what);
int refuse(const char* function, int status);

// driver.c
int start_driver(void);
bool is_driver_running(void);

// device.c
int current_device(void);
int card_of(int device);
API int cudaSetDevice(int device);

// libraries.c
void report_solver(int rows, int columns, int batch, bool is_divide_and_conquer);
void report_workspace_size(size_t bytes);

// memory.c
int add_usage(int device, int64_t bytes);
API int cudaMemcpy(void* to, const void* from, size_t size);

// streams.c
int create_handle(Handle* handle);
