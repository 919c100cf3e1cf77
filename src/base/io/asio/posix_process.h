// The Linux implementation of io::Process. It has one thread for each running program, and none otherwise.
#pragma once

#include <memory>

#include "base/io/process.h"

namespace hansa::io::asio {

std::unique_ptr<Process> posix_process();

}  // namespace hansa::io::asio
