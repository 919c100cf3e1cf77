// `hansa import --remove-originals` on local disks.
#pragma once

#include "host/config/storage.h"

namespace hansa::cli {

// Removes the imported layouts from every root directory, prints what it did, and returns the exit code.
int remove_originals(const config::Storage& storage);

}  // namespace hansa::cli
