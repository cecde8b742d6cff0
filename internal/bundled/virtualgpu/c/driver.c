// When the driver runs. As with NVIDIA's, cuInit or the first call of the runtime starts it, and a fork of a process
// that has started it gets only errors.
#include "virtual.h"
// virtual.h comes first, since it selects the features of the headers below.
#include <pthread.h>
#include <stdatomic.h>

static _Atomic enum { UNSTARTED, RUNNING, LOST_IN_FORK } state;

static void lose_driver(void) {
  if (state == RUNNING) state = LOST_IN_FORK;
}

__attribute__((constructor)) static void load_driver(void) {
  pthread_atfork(NULL, NULL, lose_driver);

  // A process keeps its id through exec, but nothing of what it held of a card.
  const char* folder = getenv("OOMFLEET_VIRTUAL_FOLDER");
  for (int index = 0; folder && index < MAX_CARDS; index++) {
    char path[PATH_SIZE];
    snprintf(path, sizeof path, "%s/usage/%d-%d", folder, index, getpid());
    unlink(path);
  }
}

int start_driver(void) {
  if (state == UNSTARTED) state = RUNNING;
  return is_driver_running() ? SUCCESS : NOT_INITIALIZED;
}

bool is_driver_running(void) { return state == RUNNING; }

API int cuInit(void) { return start_driver(); }
