#include "extensions/search/index_copy.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/io/wait.h"
#include "base/json.h"
#include "base/oci/digest.h"

namespace hansa::search {
namespace {

constexpr io::Duration copy_retry_delay = std::chrono::milliseconds(250);
constexpr std::uint64_t logged_copy_bytes = 256 * MiB;  // The log shows the progress at each multiple.

std::string digest_of_part(const std::string& bytes) {
  return oci::Digest::compute(oci::Algorithm::sha256, as_bytes(bytes)).text();
}

struct CopyPart {
  std::string copy;
  std::uint64_t size = 0;  // Of the whole file.
  std::string digest;
  std::string bytes;
};

io::Task<Result<CopyPart>> fetch_part(io::PeerNetwork& peers, io::NodeId peer, std::string arguments) {
  io::PeerRequest request{.verb = std::string(copy_verb), .arguments = std::move(arguments), .body = nullptr};
  HANSA_CO_TRY(const io::PeerResponse response, co_await peers.call(std::move(peer), std::move(request)));
  const auto result = parse_json(response.result);
  CopyPart part{.copy = find_json_string(result, "copy").value_or(""),
                .size = find_json_number(result, "size").value_or(0),
                .digest = find_json_string(result, "digest").value_or(""),
                .bytes = {}};
  if (response.body != nullptr) {
    HANSA_CO_TRY(part.bytes, co_await io::read_to_end(response.body, max_copy_part_bytes));
  }
  co_return part;
}

Result<void> store_part(io::Disk& disk, const std::string& path, std::uint64_t offset, const CopyPart& part) {
  if (part.bytes.empty() || digest_of_part(part.bytes) != part.digest) {
    return make_error(ErrorCode::io, "a part of the search index was damaged in transit");
  }
  HANSA_TRY(const auto file, disk.open(path, offset == 0 ? io::OpenMode::create_new : io::OpenMode::write));
  HANSA_RETURN_IF_ERROR(file->write(offset, as_bytes(part.bytes)));
  if (offset + part.bytes.size() >= part.size) return file->sync();
  file->start_writeback(offset, part.bytes.size());
  return {};
}

io::Task<Result<void>> fetch_index_of(io::NodeId peer, const Ports& ports, const Index& index,
                                      meta::FeedThread& thread) {
  CopyPart part;
  std::uint64_t offset = 0;
  do {
    std::string arguments = Json{{"identity", index.identity()}, {"copy", part.copy}, {"offset", offset}}.dump();
    auto fetch = fetch_part(*ports.peers, peer, std::move(arguments));
    HANSA_CO_TRY(part, co_await io::with_deadline(max_copy_part_time, std::move(fetch)));
    auto store = [&] { return store_part(ports.disk, index.copy_path(), offset, part); };
    HANSA_CO_RETURN_IF_ERROR(co_await thread.run(std::move(store)));
    offset += part.bytes.size();
    if (offset % logged_copy_bytes == 0) {
      ports.log.info("received a part of the search index", {{"bytes", offset}, {"total_bytes", part.size}});
    }
  } while (offset < part.size);
  ports.log.info("copied the search index from a peer", {{"peer", peer.value()}, {"bytes", offset}});
  co_return {};
}

}  // namespace

Result<void> CopySource::begin() {
  HANSA_TRY(IndexView frozen, index_.freeze());
  HANSA_TRY(auto file, ports_.disk.open(index_.path(), io::OpenMode::read));
  const io::MonotonicTime now = ports_.clock.monotonic();
  // With both clocks, the name also differs from those before a restart.
  std::string name =
      fmt::format("{}-{}", ports_.clock.wall().time_since_epoch().count(), (now - io::MonotonicTime()).count());
  copy_.emplace(Copy{std::move(frozen), std::move(file), std::move(name), now, now});
  return {};
}

Result<io::PeerResponse> CopySource::answer(const std::string& arguments) {
  const auto request = parse_json(arguments);
  if (find_json_string(request, "identity") != index_.identity()) {
    return make_error(ErrorCode::unsupported, "the search index of the peer has another format");
  }
  const std::uint64_t offset = find_json_number(request, "offset").value_or(0);
  if (offset == 0 && !copy_) HANSA_RETURN_IF_ERROR(begin());
  const io::MonotonicTime now = ports_.clock.monotonic();
  if (!copy_ ||
      (offset == 0 ? now > copy_->began + max_copy_join_time : find_json_string(request, "copy") != copy_->name)) {
    return make_error(ErrorCode::unavailable, "the peer no longer offers this state of its search index");
  }
  copy_->used = now;
  HANSA_TRY(const std::uint64_t size, copy_->file->size());
  std::string bytes(max_copy_part_bytes, '\0');
  HANSA_TRY(const std::size_t count,
            copy_->file->read(std::min(offset, size), std::as_writable_bytes(std::span(bytes))));
  bytes.resize(count);
  std::string result = Json{{"copy", copy_->name}, {"size", size}, {"digest", digest_of_part(bytes)}}.dump();
  return io::PeerResponse{.result = std::move(result), .body = std::make_shared<io::BufferedSource>(std::move(bytes))};
}

void CopySource::end_if_idle() {
  if (copy_ && ports_.clock.monotonic() > copy_->used + max_copy_part_time) end();
}

io::Task<Result<bool>> fetch_index(const Ports& ports, const Index& index, meta::FeedThread& thread) {
  for (std::size_t attempt = 0; attempt < max_copy_attempts; ++attempt) {
    const std::vector<io::NodeId> peers = ports.list_peers();
    if (peers.empty()) break;
    if (attempt >= peers.size()) HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(copy_retry_delay));
    const io::NodeId& peer = peers[attempt % peers.size()];
    const auto fetched = co_await fetch_index_of(peer, ports, index, thread);
    if (fetched) co_return true;
    auto discard = [&] { return ports.disk.remove(index.copy_path()).has_value(); };
    co_await thread.run(std::move(discard));
    if (fetched.error().code == ErrorCode::cancelled) co_return fetched.error();
    ports.log.info("failed to copy the search index from a peer",
                   {{"peer", peer.value()}, {"error", fetched.error().message}});
    if (fetched.error().code == ErrorCode::out_of_space) break;
  }
  co_return false;
}

}  // namespace hansa::search
