#include "io/asio/scheduling.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <thread>

namespace hansa::io::asio {

std::size_t usable_cores() {
  cpu_set_t allowed;
  // It fails on a machine with more processors than the set has room for.
  if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0) return static_cast<std::size_t>(CPU_COUNT(&allowed));
  return std::max<std::size_t>(std::thread::hardware_concurrency(), 1);
}

void give_way() {
  static_cast<void>(::nice(giving_way_niceness));  // Linux keeps it by thread
}

}  // namespace hansa::io::asio
