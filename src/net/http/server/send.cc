// Implements send_response() from response.h.
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <vector>

#include "base/io/wait.h"
#include "net/http/protocol/request_id.h"
#include "net/http/server/response.h"
#include "net/http/transport/outgoing.h"

namespace hansa::http {
namespace {

using Sent = Result<void>;

// Clients and proxies limit the time without a byte. If a piece is still arriving after this time, the head or a
// smaller piece is sent first.
constexpr io::Duration max_wait_for_piece = std::chrono::seconds(2);
constexpr std::uint64_t max_tokens_ahead = 3 * file_piece;

// Returns the length of the piece at `offset`. Pieces end at multiples of file_piece.
std::uint64_t piece_at(std::uint64_t offset, std::uint64_t left) {
  return std::min(left, file_piece - offset % file_piece);
}

std::uint64_t first_piece(const FileBody& file) {
  const std::uint64_t length = piece_at(file.offset, file.length);
  return file.first_piece == 0 ? length : std::min(length, file.first_piece);
}

// Returns true if the last page of the range is in the page cache, or if the file system cannot tell.
bool is_cached(int file, std::uint64_t offset, std::uint64_t length) {
  std::byte last{};
  const iovec place{&last, 1};
  const auto at = static_cast<off_t>(offset + length - 1);
  return ::preadv2(file, &place, 1, at, RWF_NOWAIT) >= 0 || errno != EAGAIN;
}

// Loads a range into the page cache on the disk pool, so that sendfile does not block the loop.
io::Task<void> warm(int file, std::uint64_t offset, std::uint64_t length) {
  if (is_cached(file, offset, length)) co_return;
  auto read = [file, offset, length] {
    ::readahead(file, static_cast<off64_t>(offset), length);
    std::array<std::byte, 4096> page{};
    for (std::uint64_t at = 0; at < length; at += page.size()) {
      if (::pread(file, page.data(), 1, static_cast<off_t>(offset + at)) != 1) return;
    }
  };
  co_await io::blocking(io::Pool::disk, read);
}

Error short_file() {
  return make_error(ErrorCode::corrupt, Subject::file, "the file is shorter than the declared response length");
}

// Sends as much of a file range as the socket has space for, for TLS in user space. The file is read into a buffer that
// all connections share, so a client that stops reading pins none. The returned `bytes` is valid even if the step would
// block.
Result<Step> copy_some(Channel& channel, int file, std::uint64_t offset, std::uint64_t length) {
  const Bytes buffer = channel.loop.buffers.scratch();
  const std::size_t wanted = channel.stream.batch_size(length);
  ssize_t bytes = 0;
  do {
    bytes = ::pread(file, buffer.data(), wanted, static_cast<off_t>(offset));
  } while (bytes < 0 && errno == EINTR);
  if (bytes == 0) return short_file();
  if (bytes < 0) return errno_error(errno, "failed to read a file for a response");
  Step step =
      channel.stream.write_batch(buffer.first(static_cast<std::size_t>(bytes)), channel.loop.buffers.tls_batch());
  // Here `end` means that the client closed, not that the file ended.
  if (step.kind == Step::Kind::end) step.kind = Step::Kind::failed;
  return step;
}

// `further` bytes are ready after this piece. Their tokens are requested with those of the piece, which saves wakeups.
io::Task<Sent> send_piece(Channel& channel, int file, std::uint64_t offset, std::uint64_t length,
                          std::uint64_t further) {
  const bool by_kernel = !channel.stream.encrypts();
  const bool is_budgeted = channel.stream.tls() && length > max_unbudgeted_bytes;
  CipherBudget& budget = channel.loop.cipher_budget;
  while (length > 0) {
    if (channel.flow.allowed(length) == 0) {
      if (!co_await channel.flow.wait_for_tokens(length + further))
        co_return wake_error(Wake::cancelled, "the response");
    }
    if (is_budgeted && budget.is_spent()) co_await budget.next_round();
    const std::uint64_t allowed = channel.flow.allowed(length);
    Step step;
    if (by_kernel) {
      step = channel.stream.send_file(file, offset, allowed);
    } else {
      HANSA_CO_TRY(step, copy_some(channel, file, offset, allowed));
    }
    offset += step.bytes;
    length -= step.bytes;
    channel.flow.wrote(step.bytes);
    if (is_budgeted) budget.spend(step.bytes);
    channel.loop.count_sent(step.bytes);
    if (step.kind == Step::Kind::moved) continue;
    if (step.kind == Step::Kind::end) co_return short_file();
    HANSA_CO_RETURN_IF_ERROR(co_await channel.await_space(step, "the response"));
  }
  co_return Sent{};
}

bool has_left_file(const FileBody& file, const Error& error) {
  return file.rest && error.code == ErrorCode::range;
}

io::Task<Sent> send_rest(Channel& channel, const FileBody& file, std::uint64_t offset, std::uint64_t length) {
  OutgoingBody body{.what = "the response", .length = length, .chunked = false, .should_stop = nullptr};
  auto end = co_await send_source(channel, file.rest(offset, length), std::move(body));
  if (end.error) co_return std::move(*end.error);
  co_return Sent{};
}

// Returns false if the piece is still arriving after max_wait_for_piece, or will not come from the file.
io::Task<Result<bool>> prepare_in_time(const FileBody& file, std::uint64_t offset, std::uint64_t length) {
  auto prepare = file.prepare(offset, length);
  auto limited = file.first_piece == 0 ? std::move(prepare) : io::with_deadline(max_wait_for_piece, std::move(prepare));
  const auto prepared = co_await std::move(limited);
  if (!prepared && has_left_file(file, prepared.error())) co_return false;
  if (!prepared && (file.first_piece == 0 || prepared.error().code != ErrorCode::timeout)) co_return prepared.error();
  co_return prepared.has_value();
}

// `prepared` is true if prepare() has already run for the first piece.
io::Task<Sent> send_file(Channel& channel, const FileBody& file, bool prepared) {
  Turn turn;
  std::uint64_t offset = file.offset;
  std::uint64_t left = file.length;
  while (left > 0) {
    std::uint64_t length = offset == file.offset ? first_piece(file) : piece_at(offset, left);
    if (file.prepare && !prepared) {
      HANSA_CO_TRY(prepared, co_await prepare_in_time(file, offset, length));
    }
    if (file.prepare && !prepared) {
      if (file.first_piece != 0) length = std::min(length, file.first_piece);
      auto prepare = file.prepare(offset, length);
      const Sent ready = co_await std::move(prepare);
      if (!ready && has_left_file(file, ready.error())) co_return co_await send_rest(channel, file, offset, left);
      if (!ready) co_return ready;
    }
    prepared = false;
    co_await warm(file.descriptor, offset, length);
    const std::uint64_t further = file.prepare ? 0 : std::min(left - length, max_tokens_ahead);
    HANSA_CO_RETURN_IF_ERROR(co_await send_piece(channel, file.descriptor, offset, length, further));
    offset += length;
    left -= length;
    if (turn.over(length)) co_await io::yield();
  }
  co_return Sent{};
}

io::Task<Sent> send_stream(Channel& channel, const StreamBody& stream, const BodyPlan& plan) {
  HANSA_ASSERT(stream.source != nullptr, "a streamed body has a source");
  OutgoingBody body{.what = "the response", .length = plan.length, .chunked = plan.chunked, .should_stop = nullptr};
  auto end = co_await send_source(channel, stream.source, std::move(body));
  if (end.error) co_return std::move(*end.error);
  co_return Sent{};
}

// Sends the head and an in-memory body in one system call. With TLS, small ones share one record.
io::Task<Sent> send_text(Channel& channel, std::string& head, std::string_view body) {
  const std::size_t payload = body.size();
  if (channel.stream.tls() && head.size() + body.size() <= tls_record_bytes) {
    head += body;
    body = {};
  }
  HANSA_CO_RETURN_IF_ERROR(co_await channel.send(as_bytes(head), as_bytes(body), false));
  channel.loop.count_sent(payload);
  co_return Sent{};
}

io::Task<Sent> send_parts(Channel& channel, const std::vector<std::variant<std::string, FileBody>>& parts) {
  for (const auto& part : parts) {
    if (const auto* text = std::get_if<std::string>(&part)) {
      const bool more = &part != &parts.back();
      HANSA_CO_RETURN_IF_ERROR(co_await channel.send(as_bytes(*text), {}, more));
      channel.loop.count_sent(text->size());
    } else {
      HANSA_CO_RETURN_IF_ERROR(co_await send_file(channel, std::get<FileBody>(part), false));
    }
  }
  co_return Sent{};
}

// Prepares the first piece before the head is sent, so that bad data can still be reported as 503.
io::Task<Result<bool>> prepare_first(const Response& response, const BodyPlan& plan) {
  const auto* file = std::get_if<FileBody>(&response.body);
  if (!plan.send || file == nullptr || !file->prepare) co_return false;
  co_return co_await prepare_in_time(*file, file->offset, first_piece(*file));
}

void begin_flow(Flow& flow, const Response& response, const BodyPlan& plan, const ResponseContext& facts,
                std::size_t head) {
  // A message without a body counts as a small one.
  if (!plan.send && facts.local) return flow.begin_local(head, 0);
  if (!plan.send || facts.client == nullptr) return flow.begin({.priority = Priority::peer}, {}, head, 0);
  const auto* stream = std::get_if<StreamBody>(&response.body);
  const std::uint64_t length = plan.length.value_or(stream != nullptr ? stream->source->declared_size() : 0);
  if (facts.local) return flow.begin_local(head, length);
  flow.begin(response.transfer, *facts.client, head, length);
}

}  // namespace

// Main path: a response, from its head to its last byte.
io::Task<Result<void>> send_response(LoopState& loop, Channel& channel, Response& response, ResponseContext facts) {
  // 1. Verify the first piece of a file, while an error can still become a status code.
  facts.tls = channel.stream.tls();
  BodyPlan plan = plan_body(response, facts);
  auto prepared = co_await prepare_first(response, plan);
  auto head = make_head(response, plan, facts, loop.date());
  if (!prepared || !head) {
    const Error& error = prepared ? head.error() : prepared.error();
    loop.server.log.error("failed to prepare a response", {{"error", describe(error)}});
    Response refusal =
        text_response(prepared ? 500 : 503, prepared ? "the response is malformed" : "the content cannot be read now");
    refusal.failure = {.code = prepared ? "UNKNOWN" : "UNAVAILABLE", .message = error.message};
    if (const std::string_view id = (co_await io::current_context()).request_id(); !id.empty()) {
      refusal.headers.add(std::string(request_id_header), std::string(id));
    }
    response = std::move(refusal);
    plan = plan_body(response, facts);
    head = make_head(response, plan, facts, loop.date());
  }

  // 2. Give the response its place in the order of pacing. With http.limits.bandwidth, each write below waits for
  //    tokens, and choose_pacing_rule() in pacing/schedule.cc decides whose turn it is.
  begin_flow(channel.flow, response, plan, facts, head->size());

  // 3. Send a body that is in memory together with its head.
  if (!plan.send) co_return co_await channel.send(as_bytes(*head), {}, false);
  if (const auto* text = std::get_if<std::string>(&response.body)) co_return co_await send_text(channel, *head, *text);
  if (const auto* shared = std::get_if<std::shared_ptr<const std::string>>(&response.body)) {
    co_return co_await send_text(channel, *head, **shared);
  }

  // 4. Otherwise send the head first, in a packet of its own unless the body is tiny and follows at once. Clients limit
  //    their wait for a head, and a full link drops a short packet far less often than a full one.
  const auto* file = std::get_if<FileBody>(&response.body);
  const bool more = file != nullptr && (*prepared || !file->prepare) && file->length <= max_unpaced_answer;
  HANSA_CO_RETURN_IF_ERROR(co_await channel.send(as_bytes(*head), {}, more));

  // 5. Send the body in pieces. Each piece waits until its bytes have arrived and are verified, then for tokens, and
  //    then for space in the socket.
  if (file != nullptr) co_return co_await send_file(channel, *file, *prepared);
  if (const auto* stream = std::get_if<StreamBody>(&response.body)) {
    co_return co_await send_stream(channel, *stream, plan);
  }
  const auto& parts = std::get<std::vector<std::variant<std::string, FileBody>>>(response.body);
  co_return co_await send_parts(channel, parts);
}

}  // namespace hansa::http
