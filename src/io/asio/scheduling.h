// What this process asks of the kernel's scheduler. Thread-safe.
#pragma once

#include <cstddef>

namespace hansa::io::asio {

// Processors that the calling thread may run on (taskset, cpusets, systemd's CPUAffinity); at least 1.
std::size_t usable_cores();

// Where processors are short, a thread that gives way gets a tenth of what one gets that does not: never nothing, for
// it may hold a lock that others wait for.
inline constexpr int giving_way_niceness = 10;

// The calling thread gives way from now on, as do threads and programs that it starts. There is no way back without
// privileges. Where the system refuses, all stays as it is.
void give_way();

}  // namespace hansa::io::asio
