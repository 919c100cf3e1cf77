#include "io/asio/scheduling.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

namespace hansa::io::asio {

std::size_t usable_cores() {
  cpu_set_t allowed;
  // The call fails if the machine has more CPUs than cpu_set_t can represent.
  if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0) return static_cast<std::size_t>(CPU_COUNT(&allowed));
  return std::max<std::size_t>(std::thread::hardware_concurrency(), 1);
}

void lower_priority() {
  static_cast<void>(::nice(background_niceness));  // On Linux, niceness is per thread.
}

}  // namespace hansa::io::asio
