#include "store/blob/disk/staged.h"

#include <atomic>
#include <map>
#include <tuple>

#include "base/io/wait.h"
#include "base/mutant.h"

namespace hansa::blob::disk {
namespace {
constexpr std::uint64_t writeback_step = 2 * MiB;  // Keeps the final fsync short (T5).
constexpr std::uint64_t device_flush_step = 16 * MiB;
// For less data, waking a second thread takes about as long as it saves.
constexpr std::size_t min_parallel_append = 128 * KiB;

// Only for Mutant::hash_state_kept: hash states by path, which survive a simulated restart.
auto& kept_states() {
  static std::map<std::string, std::tuple<oci::Hasher, ChunkSummer, std::uint64_t>> states;
  return states;
}
}  // namespace

DiskStaged::~DiskStaged() {
  if (mutant(Mutant::hash_state_kept) && size_ > 0) {
    kept_states().insert_or_assign(path_, std::make_tuple(std::move(hasher_), std::move(summer_), size_));
  }
}

io::Task<Result<void>> DiskStaged::append(ConstBytes data) {
  if (space_.is_tight()) co_await space_.request_margin();
  const std::uint64_t steps = size_ / device_flush_step;
  auto work = [this, data] { return append_now(data); };
  auto append =
      data.size() < min_parallel_append ? io::blocking(io::Pool::disk, std::move(work)) : hash_while_writing(data);
  HANSA_CO_RETURN_IF_ERROR(co_await std::move(append));
  io::TaskContext& context = co_await io::current_context();
  if (size_ / device_flush_step > steps) background_.flush_device(context.executor());
  co_return {};
}

// Both jobs are submitted at once. A spawned task would start only after the event loop has received the next piece.
io::Task<Result<void>> DiskStaged::hash_while_writing(ConstBytes data) {
  io::TaskContext& context = co_await io::current_context();
  Result<void> written;
  std::atomic<int> running = 2;
  auto both = io::wait_for<bool>([&](io::Completion<bool> done) -> io::Work {
    const auto submit = [&](auto job) {
      context.executor().run_blocking(io::Pool::disk, [job, done, &running] {
        job();
        if (--running == 0) done.complete(true);
      });
    };
    submit([this, data] { hasher_.update(data); });
    submit([this, data, &written] { written = write_now(data); });
    return nullptr;
  });
  co_await both;
  if (!written) hash_is_current_ = false;
  co_return written;
}

io::Task<Result<void>> DiskStaged::check_space(std::uint64_t more) {
  return space_.require(more, max_fetch_space_wait);
}

io::Task<Result<std::size_t>> DiskStagedReader::read(std::uint64_t offset, Bytes out) {
  auto work = [this, offset, out] { return file_->read(offset, out); };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

io::Task<Result<std::uint64_t>> DiskStagedReader::size() {
  auto work = [this] { return file_->size(); };
  co_return co_await io::blocking(io::Pool::disk, std::move(work));
}

Result<void> DiskStaged::settle() {
  if (!usable()) {
    return make_error(ErrorCode::conflict, Subject::upload,
                      "this upload was finished, or abandoned after a failed write; start a new upload");
  }
  if (deferred_disk_ != nullptr) {
    HANSA_TRY(file_, deferred_disk_->open(path_, io::OpenMode::create_new));
    deferred_disk_ = nullptr;
  }
  if (!has_tail_) return {};
  HANSA_RETURN_IF_ERROR(file_->truncate(size_));
  has_tail_ = false;
  return {};
}

Result<void> DiskStaged::append_now(ConstBytes data) {
  HANSA_RETURN_IF_ERROR(write_now(data));
  hasher_.update(data);
  return {};
}

// Does everything that an append requires except for hashing, which may run on another thread.
Result<void> DiskStaged::write_now(ConstBytes data) {
  HANSA_RETURN_IF_ERROR(settle());
  if (data.empty()) return {};
  HANSA_RETURN_IF_ERROR(space_.check_write());
  if (auto written = file_->write(size_, data); !written) {
    // Free the space now. If that fails too, settle() tries again before the next operation.
    has_tail_ = !file_->truncate(size_).has_value();
    return written.error();
  }
  summer_.update(data);
  size_ += data.size();
  // The range ends at a multiple of the step, so that the next write does not touch a page that is being written back.
  if (const std::uint64_t end = size_ - size_ % writeback_step; end > flushed_) {
    file_->start_writeback(flushed_, end - flushed_);
    flushed_ = end;
  }
  return {};
}

Result<bool> DiskStaged::rehash_piece() {
  HANSA_TRY(const auto length, file_->size());
  if (mutant(Mutant::hash_state_kept)) {
    if (auto kept = kept_states().extract(path_); kept && std::get<2>(kept.mapped()) == length) {
      std::tie(hasher_, summer_, size_) = std::move(kept.mapped());
      return true;
    }
  }
  HANSA_TRY(const bool done, read_piece(*file_, size_, length, [this](ConstBytes data) {
              hasher_.update(data);
              summer_.update(data);
            }));
  if (done && size_ != length) return ended_early();
  return done;
}

Result<bool> DiskStaged::hash_piece(oci::Hasher& hasher, std::uint64_t& at) {
  HANSA_RETURN_IF_ERROR(settle());
  HANSA_TRY(const bool done, read_piece(*file_, at, size_, [&hasher](ConstBytes data) { hasher.update(data); }));
  if (done && at != size_) return ended_early();
  return done;
}

Error DiskStaged::ended_early() const {
  return make_error(ErrorCode::io, Subject::upload, "the staged file " + path_ + " ended early");
}

}  // namespace hansa::blob::disk
