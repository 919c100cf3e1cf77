#include "extensions/backup/setup/backup_verbs.h"

#include <fmt/core.h>

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <span>
#include <utility>

#include "base/io/byte_source.h"
#include "base/io/wait.h"
#include "host/admin/admin_socket.h"

namespace hansa::admin {
namespace {

constexpr std::string_view data_prefix = "data ";
constexpr std::string_view size_request = "size ";  // Followed by the entry of a blob.
constexpr std::size_t frame_bytes = 256 * KiB;
constexpr std::size_t max_frame_line = 8 * KiB;
// A client reads on in a snapshot only when it has copied the blobs of the last part, which can take hours.
constexpr io::Duration max_transfer_stall = std::chrono::hours(24);
constexpr io::Duration min_transfer_pause = std::chrono::microseconds(200);
constexpr io::Duration max_transfer_pause = std::chrono::milliseconds(100);

Error connection_lost(std::string_view reason) {
  return make_error(ErrorCode::disconnected, "lost the connection to the server: " + std::string(reason));
}

// Repeats a send or a receive until the socket is ready. It polls, because a blocking call would occupy a thread of a
// pool for as long as the other side stalls.
template <class Call>
io::Task<Result<std::size_t>> when_ready(Call call) {
  io::Duration waited{};
  while (true) {
    const ssize_t count = call();
    if (count >= 0) co_return static_cast<std::size_t>(count);
    if (errno != EAGAIN && errno != EINTR) co_return connection_lost(errno_error(errno, socket_name).message);
    if (waited > max_transfer_stall) co_return connection_lost("it does not respond");
    const io::Duration pause = std::clamp(waited / 4, min_transfer_pause, max_transfer_pause);
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(pause));
    waited += pause;
  }
}

io::Task<Result<std::size_t>> receive(int connection, Bytes out, int flags = 0) {
  return when_ready([=] { return ::recv(connection, out.data(), out.size(), MSG_DONTWAIT | flags); });
}

io::Task<Result<void>> send_text(int connection, std::string text) {
  for (std::string_view rest = text; !rest.empty();) {
    const auto send = [connection, rest] {
      return ::send(connection, rest.data(), rest.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
    };
    HANSA_CO_TRY(const std::size_t sent, co_await when_ready(send));
    rest.remove_prefix(sent);
  }
  co_return {};
}

io::Task<Result<void>> send_stream(int connection, io::ByteSource& stream, std::uint64_t size) {
  backup::ConsumeChunk send = [connection](std::string chunk) {
    return send_text(connection, fmt::format("{}{}\n{}", data_prefix, chunk.size(), chunk));
  };
  HANSA_CO_RETURN_IF_ERROR(
      co_await backup::for_each_chunk(stream, std::min<std::uint64_t>(size, frame_bytes), std::move(send)));
  co_return co_await send_text(connection, "end\n");
}

io::Task<Result<void>> send_requested(int connection, std::string request, backup::Source& source) {
  if (request == snapshot_request) {
    HANSA_CO_TRY(const auto snapshot, co_await source.open_snapshot());
    HANSA_CO_RETURN_IF_ERROR(co_await send_stream(connection, *snapshot, frame_bytes));
    std::array<std::byte, 1> until_closed{};
    HANSA_CO_RETURN_IF_ERROR(co_await receive(connection, until_closed));
    co_return {};
  }
  request += '\n';
  std::string_view text = request;
  const bool only_size = text.starts_with(size_request);
  if (only_size) text.remove_prefix(size_request.size());
  HANSA_CO_TRY(const auto entry, backup::take_entry(text));
  const auto* blob = entry ? std::get_if<backup::BlobEntry>(&*entry) : nullptr;
  if (blob == nullptr) co_return make_error(ErrorCode::invalid, "the request names no blob");
  if (only_size) {
    HANSA_CO_TRY(const std::uint64_t size, co_await source.stored_size(*blob));
    io::BufferedSource digits(std::to_string(size));
    co_return co_await send_stream(connection, digits, max_frame_line);
  }
  HANSA_CO_TRY(const auto content, co_await source.open_blob(*blob));
  co_return co_await send_stream(connection, *content, blob->size);
}

// The bytes of a response.
class ResponseStream final : public io::ByteSource {
 public:
  explicit ResponseStream(Descriptor connection) : connection_(std::move(connection)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    if (left_ == 0) {
      HANSA_CO_TRY(const std::string line, co_await read_line());
      if (line == "end") co_return std::size_t{0};
      if (!line.starts_with(data_prefix)) co_return refusal(line);
      std::from_chars(line.data() + data_prefix.size(), line.data() + line.size(), left_);
    }
    HANSA_CO_TRY(const std::size_t got, co_await receive(connection_.get(), out.first(std::min(out.size(), left_))));
    if (got == 0) co_return connection_lost("it has stopped");
    left_ -= got;
    co_return got;
  }

 private:
  static Error refusal(const std::string& line) {
    constexpr std::string_view failed = "error ";
    if (!line.starts_with(failed)) return connection_lost("it has restarted");
    return make_error(ErrorCode::unavailable, line.substr(failed.size()));
  }

  // Peeks first, so that it takes nothing after the line.
  io::Task<Result<std::string>> read_line() {
    std::string line;
    std::array<std::byte, 64> buffer{};
    while (!line.ends_with('\n') && line.size() < max_frame_line) {
      HANSA_CO_TRY(const std::size_t seen, co_await receive(connection_.get(), buffer, MSG_PEEK));
      if (seen == 0) co_return connection_lost("it has stopped");
      const std::size_t end = as_text(std::span(buffer).first(seen)).find('\n');
      const Bytes part = std::span(buffer).first(end == std::string_view::npos ? seen : end + 1);
      HANSA_CO_TRY(const std::size_t got, co_await receive(connection_.get(), part));
      line += as_text(part.first(got));
    }
    line.pop_back();
    co_return line;
  }

  const Descriptor connection_;
  std::size_t left_ = 0;  // Of the current frame.
};

class ServerSource final : public backup::Source {
 public:
  explicit ServerSource(std::string root) : root_(std::move(root)) {}

  io::Task<Result<backup::Stream>> open_snapshot() override { return request(std::string(snapshot_request)); }

  io::Task<Result<backup::Stream>> open_blob(backup::BlobEntry blob) override { return request(line_of(blob)); }

  io::Task<Result<std::uint64_t>> stored_size(backup::BlobEntry blob) override {
    HANSA_CO_TRY(backup::Stream answer, co_await request(std::string(size_request) + line_of(blob)));
    HANSA_CO_TRY(const std::string digits, co_await io::read_to_end(std::move(answer), max_frame_line));
    std::uint64_t size = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), size);
    co_return size;
  }

 private:
  static std::string line_of(const backup::BlobEntry& blob) {
    std::string line = backup::encode_entry(blob);
    line.pop_back();
    return line;
  }

  io::Task<Result<backup::Stream>> request(std::string text) {
    auto connect = [this, &text] { return open_request(root_, std::string(read_verb) + text); };
    auto connection = co_await io::blocking(io::Pool::disk, std::move(connect));
    if (!connection) co_return connection_lost(connection.error().message);
    co_return backup::Stream(std::make_shared<ResponseStream>(*std::move(connection)));
  }

  const std::string root_;
};

}  // namespace

io::Task<void> answer_read(int connection, std::string request, backup::Source& source) {
  const auto sent = co_await send_requested(connection, std::move(request), source);
  // After a cancellation a frame may be incomplete, and the client would take the error for data.
  if (sent || sent.error().code == ErrorCode::cancelled) co_return;
  const auto told = co_await send_text(connection, "error " + sent.error().message + "\n");
  static_cast<void>(told.has_value());
}

Result<std::unique_ptr<backup::Source>> connect_to_source(const std::string& root) {
  HANSA_RETURN_IF_ERROR(send_command(root, "", [](std::string_view) {}));
  return std::make_unique<ServerSource>(root);
}

}  // namespace hansa::admin
