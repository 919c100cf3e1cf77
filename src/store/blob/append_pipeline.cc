#include "store/blob/append_pipeline.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/io/scope.h"
#include "base/io/wait.h"

namespace hansa::blob {
namespace {

// Two tasks on one executor share the ring. One receives into it, and the other appends from it.
class AppendPipeline {
 public:
  AppendPipeline(StagedBlob& staged, Bytes ring, PipelineOptions options, io::Executor& executor)
      : staged_(staged), ring_(ring), options_(std::move(options)), received_(options_.received), scope_(executor) {}

  io::Task<Result<void>> run(io::ByteSource& body) {
    scope_.spawn("append received bytes", append_loop());
    auto read = co_await receive_loop(body);
    ended_ = true;
    wake();
    co_await scope_.join();
    co_return outcome_ ? std::move(read) : std::move(outcome_);
  }

 private:
  std::size_t piece_size() const { return ring_.size() / 2; }

  // Returns the part of the ring from stream position `from` up to `end`, or up to the end of its piece.
  Bytes within_piece(std::uint64_t from, std::uint64_t end) const {
    return ring_.subspan(from % ring_.size(), std::min<std::uint64_t>(end - from, piece_size() - from % piece_size()));
  }

  bool can_append() const { return received_ - appended_ >= (options_.whole_pieces && !ended_ ? piece_size() : 1); }

  io::Task<Result<void>> receive_loop(io::ByteSource& body) {
    while (outcome_) {
      const Bytes space = within_piece(received_, appended_ + ring_.size());
      if (space.empty()) {
        co_await wait_for_other_task();
        continue;
      }
      HANSA_CO_TRY(const std::size_t count, co_await body.read(space));
      if (count == 0) break;
      received_ += count;
      if (can_append()) wake();
    }
    co_return {};
  }

  // Continues after a cancellation, because the client may resume after the bytes that were received.
  io::Task<void> append_loop() {
    while (outcome_ && !(ended_ && appended_ == received_)) {
      if (!can_append()) {
        co_await wait_for_other_task();
        continue;
      }
      const Bytes bytes = within_piece(appended_, received_);
      outcome_ = co_await staged_.append(bytes);
      if (outcome_ && options_.on_appended) co_await options_.on_appended(bytes, staged_.size());
      appended_ += bytes.size();
      wake();
    }
  }

  // At most one task waits, because the ring cannot be both full and short of a piece. A cancellation does not end the
  // wait. It is passed on, so that on_appended() returns.
  io::Task<void> wait_for_other_task() {
    auto wait = io::wait_for<bool>([this](io::Completion<bool> woken) -> io::Work {
      waiting_ = std::move(woken);
      return [this] { scope_.cancel(); };
    });
    co_await wait;
  }

  void wake() {
    if (const auto waiting = std::exchange(waiting_, std::nullopt)) waiting->complete(true);
  }

  StagedBlob& staged_;
  const Bytes ring_;
  const PipelineOptions options_;
  std::uint64_t received_;      // Bytes of the stream that were put into the ring.
  std::uint64_t appended_ = 0;  // Bytes of the stream whose place in the ring is free again.
  bool ended_ = false;          // No more bytes will be received.
  Result<void> outcome_;        // The result of the last append.
  std::optional<io::Completion<bool>> waiting_;
  io::TaskScope scope_;
};

}  // namespace

io::Task<Result<void>> append_pipelined(io::ByteSource& body, StagedBlob& staged, Bytes buffer,
                                        PipelineOptions options) {
  HANSA_ASSERT(!buffer.empty() && buffer.size() % 2 == 0, "the buffer holds two pieces");
  io::TaskContext& context = co_await io::current_context();
  AppendPipeline pipeline(staged, buffer, std::move(options), context.executor());
  co_return co_await pipeline.run(body);
}

}  // namespace hansa::blob
