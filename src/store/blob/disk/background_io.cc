#include "store/blob/disk/background_io.h"

#include "base/io/wait.h"

namespace hansa::blob::disk {

// An fsync of the upload itself would do the same, but the kernel reports a failed write-back only once. Syncing the
// directory leaves that error for the final fsync of the file, so the result can be ignored.
void BackgroundIo::flush_device(io::Executor& executor) {
  if (running_->flush.exchange(true)) return;
  executor.run_blocking(io::Pool::sync, [&disk = disk_, staging = staging_, running = running_] {
    static_cast<void>(disk.sync_directory(staging));
    running->flush = false;
  });
}

io::Task<void> BackgroundIo::close(std::unique_ptr<io::File> file) {
  const bool can_queue = running_->closes++ < max_background_closes;
  auto work = [file = std::move(file), running = running_]() mutable {
    file.reset();
    --running->closes;
  };
  if (!can_queue) co_return co_await io::blocking(io::Pool::sync, std::move(work));
  io::TaskContext& context = co_await io::current_context();
  context.executor().run_blocking(io::Pool::maintenance, std::move(work));
}

}  // namespace hansa::blob::disk
