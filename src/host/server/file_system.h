// Recognises the file systems that are not fit for a data directory (docs/how-to/install.md).
//
// Thread safety: the function may be called from any thread.
#pragma once

#include <string>

#include "base/log.h"

namespace hansa::server {

// Logs a warning if `directory` is on a file system that may lose synced data, or whose locks may not exclude a second
// server. It says nothing about a type that it does not know. Blocks.
void warn_of_unfit_file_system(const std::string& directory, Logger& log);

}  // namespace hansa::server
