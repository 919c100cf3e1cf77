// CPU affinity and thread priority. All functions are thread-safe.
#pragma once

#include <cstddef>

namespace hansa::io::asio {

// Returns the number of CPUs that the calling thread may use (taskset, cpusets, systemd's CPUAffinity), at least 1.
std::size_t usable_cores();

// Under CPU contention, a thread with this niceness gets a tenth of the time of a normal thread. It must not be starved
// entirely, because it may hold a lock that other threads need.
inline constexpr int background_niceness = 10;

// Lowers the priority of the calling thread and of the threads and processes that it starts later. This cannot be
// undone without privileges. Failures are ignored.
void lower_priority();

}  // namespace hansa::io::asio
