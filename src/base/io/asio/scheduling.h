// CPU affinity, the limits of the control group, and a thread's priority and signals. All functions are thread-safe.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <string>

namespace hansa::io::asio {

// Returns the number of CPUs that the calling thread may use (taskset, cpusets, systemd's CPUAffinity), at least 1.
std::size_t usable_cores();

// Under CPU contention, a thread with this niceness gets a tenth of the time of a normal thread. It must not be starved
// entirely, because it may hold a lock that other threads need.
inline constexpr int background_niceness = 10;

// Lowers the priority of the calling thread and of the threads and processes that it starts later. This cannot be
// undone without privileges. Failures are ignored.
void lower_priority();

// Reads the CPU quota of this process's control group, which container runtimes and systemd's CPUQuota= set. See
// cgroups(7), and "cpu.max" and "cpu.cfs_quota_us" in the documentation of Linux.

// Returns the content of a file, or empty text if it cannot be read.
using KernelFileReader = std::function<std::string(const std::string& path)>;

// Returns the lowest quota of the group and its visible ancestors in cores, rounded up, or nullopt if there is none.
// Handles cgroup v1, v2 and both together.
std::optional<std::size_t> cpu_quota(const KernelFileReader& read);
// These return the lowest memory limit in bytes in the same way ("memory.max" and "memory.limit_in_bytes").
std::optional<std::size_t> memory_limit(const KernelFileReader& read);
std::optional<std::size_t> memory_limit();

// Blocks SIGPIPE on the calling thread. sendfile and OpenSSL raise it when they write to a reset connection, no flag
// prevents that, and CURLOPT_NOSIGNAL stops libcurl from ignoring it.
void block_sigpipe();

}  // namespace hansa::io::asio
