// Implements Periodic::run().
#pragma once

#include <string>

#include "extensions/mirror/periodic/counter_table.h"
#include "extensions/mirror/periodic/periodic.h"

namespace hansa::mirror::periodic {

io::Task<Result<Tally>> run_target(const Ports& ports, CounterTable& counters, std::string target,
                                   RunObserver observer);

}  // namespace hansa::mirror::periodic
