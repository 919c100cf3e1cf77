// Releases the code pages that only startup needed. They make up half of an idle process's resident memory.
#pragma once

namespace hansa::server {

// Drops all read-only pages of the program and its libraries from this process. They are clean copies of files, so the
// kernel maps them again from the page cache on demand. Safe to call while other threads run.
void release_startup_pages();

}  // namespace hansa::server
