#include "base/io/asio/scheduling.h"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <sstream>
#include <string>
#include <thread>

#include "base/io/asio/cpu_quota.h"

namespace hansa::io::asio {

namespace {

std::string read_kernel_file(const std::string& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

std::size_t allowed_cores() {
  cpu_set_t allowed;
  // The call fails if the machine has more CPUs than cpu_set_t can represent.
  if (::sched_getaffinity(0, sizeof allowed, &allowed) == 0) return static_cast<std::size_t>(CPU_COUNT(&allowed));
  return std::max<std::size_t>(std::thread::hardware_concurrency(), 1);
}

}  // namespace

// More busy threads than the quota allows would use it up early in each period, and then all would pause.
std::size_t usable_cores() {
  const std::size_t allowed = allowed_cores();
  return std::min(allowed, cpu_quota(read_kernel_file).value_or(allowed));
}

void lower_priority() {
  static_cast<void>(::nice(background_niceness));  // On Linux, niceness is per thread.
}

}  // namespace hansa::io::asio
