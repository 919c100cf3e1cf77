#include "host/node/view_exchange.h"

#include <algorithm>
#include <charconv>
#include <optional>
#include <set>
#include <vector>

#include "base/io/every.h"
#include "base/json.h"
#include "cluster/membership/scaling.h"
#include "host/node/view_fetch.h"
#include "host/node/view_transfer.h"
#include "store/meta/sqlite/replica.h"

#include "base/strings.h"

namespace hansa::node {
namespace {

constexpr std::string_view copy_prefix = "view-copy-";
constexpr std::size_t copy_name_bytes = 8;
constexpr std::size_t copy_salt_bytes = 16;
constexpr std::size_t max_question_bytes = 16 * KiB;

Json sums_json(const meta::ViewSums& sums) {
  Json json = {{"head", sums.head_version}, {"revision", sums.revision}, {"sums", Json::object()}};
  for (const auto& [prefix, sum] : sums.sums) json["sums"][prefix] = sum;
  return json;
}

// Keys are hex-encoded, because they may contain bytes that JSON strings cannot.
std::optional<std::string> key_in(const Json& json, const char* name) {
  const auto found = find_json_string(json, name);
  if (!found) return std::nullopt;
  const std::string& text = *found;
  if (text.size() % 2 != 0) return std::nullopt;
  std::string key;
  for (const char* at = text.data(); at != text.data() + text.size(); at += 2) {
    std::uint8_t byte = 0;
    if (std::from_chars(at, at + 2, byte, 16).ptr != at + 2) return std::nullopt;
    key += static_cast<char>(byte);
  }
  return key;
}

}  // namespace

std::string encode_sums(const meta::ViewSums& sums) {
  return sums_json(sums).dump();
}

Result<meta::ViewSums> decode_sums(std::string_view text) {
  const auto json = parse_json(text);
  const auto head = find_json_number(json, "head");
  const auto revision = find_json_number(json, "revision");
  if (!head || !revision || !json_member(json, "sums").is_object())
    return make_error(ErrorCode::corrupt, "a peer sent malformed view checksums");
  meta::ViewSums out;
  out.head_version = *head;
  out.revision = *revision;
  for (const auto& [prefix, sum] : json["sums"].items()) {
    if (sum.is_string()) out.sums.emplace_back(prefix, sum.get<std::string>());
  }
  return out;
}

std::string encode_part_request(const ViewPartRequest& question) {
  auto json = sums_json(question.sums);
  json["after"] = hex_encode(as_bytes(question.part.after));
  json["to"] = hex_encode(as_bytes(question.part.to));
  return json.dump();
}

Result<ViewPartRequest> decode_part_request(std::string_view text) {
  const auto malformed = [] { return make_error(ErrorCode::invalid, "malformed view.part request"); };
  if (text.size() > max_question_bytes) return malformed();
  auto sums = decode_sums(text);
  if (!sums) return malformed();
  const auto json = parse_json(text);
  auto after = key_in(json, "after");
  auto to = key_in(json, "to");
  if (!after || !to || (!to->empty() && *to <= *after)) return malformed();
  return ViewPartRequest{.part = {.after = *std::move(after), .to = *std::move(to), .limit = view_part_records},
                         .sums = *std::move(sums)};
}

std::vector<std::string> differing(const meta::ViewSums& mine, const meta::ViewSums& theirs) {
  std::vector<std::string> out;
  if (mine.head_version != theirs.head_version || mine.head_version == 0) return out;
  std::map<std::string, std::pair<std::string, std::string>> both;
  for (const auto& [prefix, sum] : mine.sums) both[prefix].first = sum;
  for (const auto& [prefix, sum] : theirs.sums) both[prefix].second = sum;
  for (const auto& [prefix, pair] : both) {
    if (pair.first != pair.second) out.push_back(prefix);
  }
  return out;
}

bool should_reload(const std::string& self, const meta::ViewSums& mine,
                   const std::map<std::string, meta::ViewSums>& theirs, bool differed_before) {
  std::size_t agreeing = 1;
  // Counts the differing peers by their checksums.
  std::map<std::vector<std::pair<std::string, std::string>>, std::size_t> others;
  bool first = true;  // Whether this member's id is lower than those of all differing peers.
  for (const auto& [id, sums] : theirs) {
    if (sums.head_version != mine.head_version || mine.head_version == 0) continue;
    if (differing(mine, sums).empty()) {
      ++agreeing;
      continue;
    }
    ++others[sums.sums];
    first = first && self < id;
  }
  std::size_t largest_other = 0;
  for (const auto& [sums, count] : others) largest_other = std::max(largest_other, count);
  if (largest_other != agreeing) return largest_other > agreeing;
  return first || differed_before;
}

std::string ViewCursor::after() const {
  const MutexLock guard(mutex_);
  return after_;
}

bool ViewCursor::differed() const {
  const MutexLock guard(mutex_);
  return differed_;
}

void ViewCursor::compared(const std::string& after, const std::string& last, bool differs) {
  const MutexLock guard(mutex_);
  differed_ = differs;
  if (differs) {
    after_ = after;
  } else if (after_ == after) {  // Otherwise a peer has pointed to another range meanwhile.
    after_ = last;
  }
}

void ViewCursor::peer_found_difference(const std::string& after) {
  const MutexLock guard(mutex_);
  if (!differed_) after_ = after;
}

void ViewExchange::remove_leftovers(io::Disk& disk, const std::string& directory) {
  const auto entries = disk.list(directory);
  if (!entries) return;
  for (const auto& entry : *entries) {
    if (!entry.name.starts_with(copy_prefix) && !entry.name.starts_with(fetched_view_name)) continue;
    static_cast<void>(disk.remove(directory + "/" + entry.name).has_value());
  }
}

ViewExchange::ViewExchange(io::Disk& disk, io::Random& random, Logger& log, io::PeerNetwork& peers,
                           const cluster::Membership& members, meta::ReplicatedStore& store, std::string directory)
    : disk_(disk),
      random_(random),
      log_(log),
      peers_(peers),
      members_(members),
      store_(store),
      directory_(std::move(directory)) {}

void ViewExchange::serve(cluster::PeerDispatch& dispatch, std::string secret) {
  dispatch.on("view.size", [this](io::NodeId, io::PeerRequest) { return answer_size(); });
  dispatch.on("view.copy", [this, secret](io::NodeId, io::PeerRequest) { return answer_copy(secret); });
  dispatch.on("view.part", [this](io::NodeId, io::PeerRequest request) { return answer_part(std::move(request)); });
}

io::Task<Result<std::uint64_t>> ViewExchange::view_bytes() {
  auto measure = [this]() -> Result<std::uint64_t> {
    HANSA_TRY(const auto view, store_.read());
    std::uint64_t bytes = 1;
    for (const char* factor : {"PRAGMA page_count", "PRAGMA page_size"}) {
      HANSA_TRY(auto query, view->connection().prepare(factor));
      HANSA_TRY(const bool row, query.step());
      bytes *= row ? static_cast<std::uint64_t>(query.column_int(0)) : 0;
    }
    return bytes;
  };
  co_return co_await io::blocking(io::Pool::metadata, std::move(measure));
}

io::Task<Result<io::PeerResponse>> ViewExchange::answer_size() {
  HANSA_CO_TRY(const std::uint64_t bytes, co_await view_bytes());
  co_return io::PeerResponse{.result = format_json({{"bytes", bytes}, {"slow", members_.avoids(members_.self())}}),
                             .body = nullptr};
}

// The returned file is already unlinked, so its space is freed even if the process crashes.
Result<std::unique_ptr<io::File>> ViewExchange::make_copy(const std::string& path, std::uint64_t bytes) {
  HANSA_TRY(const io::DiskSpace space, disk_.space(directory_));
  if (space.available < max_view_copies * bytes) {
    return make_error(ErrorCode::unavailable, "this member has too little disk space to copy its view; try another");
  }
  const auto copied = store_.copy_view(path);
  auto file = copied ? disk_.open(path, io::OpenMode::read) : Result<std::unique_ptr<io::File>>(copied.error());
  meta::sqlite::Replica::remove_files(disk_, path);
  return file;
}

io::Task<Result<io::PeerResponse>> ViewExchange::answer_copy(std::string secret) {
  const bool is_admitted = copies_->fetch_add(1) < max_view_copies;
  std::shared_ptr<void> slot(nullptr, [copies = copies_](void*) { --*copies; });
  if (!is_admitted) {
    co_return make_error(ErrorCode::too_many,
                         "this member is already sending its view to other peers; try another member");
  }
  HANSA_CO_TRY(std::uint64_t bytes, co_await view_bytes());
  const std::string path = directory_ + "/" + std::string(copy_prefix) + random_.hex(copy_name_bytes) + ".db";
  std::unique_ptr<io::File> file;
  auto copy = [&]() -> Result<std::uint64_t> {
    HANSA_TRY(file, make_copy(path, bytes));
    return file->size();
  };
  HANSA_CO_TRY(bytes, co_await io::blocking(io::Pool::maintenance, std::move(copy)));
  const std::string salt = random_.hex(copy_salt_bytes);
  const Json result = {{"revision", store_.health().applied}, {"bytes", bytes}, {"salt", salt}};
  co_return io::PeerResponse{.result = format_json(result),
                             .body = send_view(std::move(file), view_copy_key(secret, salt), std::move(slot))};
}

io::Task<Result<io::PeerResponse>> ViewExchange::answer_part(io::PeerRequest request) {
  HANSA_CO_TRY(const auto asked, decode_part_request(request.arguments));
  auto work = [this, &asked] { return store_.sums(asked.part); };
  HANSA_CO_TRY(const auto sums, co_await io::blocking(io::Pool::maintenance, std::move(work)));
  if (!differing(sums, asked.sums).empty()) cursor_.peer_found_difference(asked.part.after);
  co_return io::PeerResponse{.result = encode_sums(sums), .body = nullptr};
}

io::Task<void> ViewExchange::compare_loop() {
  return io::every(compare_views_every, [this] { return compare(); },
                   {log_, LogLevel::warn, "failed to compare this node's view of the metadata with its peers"});
}

io::Task<Result<meta::ViewSums>> ViewExchange::ask(io::NodeId peer, std::string question) {
  auto call = peers_.call(std::move(peer), {.verb = "view.part", .arguments = std::move(question), .body = nullptr});
  HANSA_CO_TRY(const auto answer, co_await io::with_deadline(view_sums_deadline, std::move(call)));
  co_return decode_sums(answer.result);
}

io::Task<Result<void>> ViewExchange::compare() {
  const meta::sqlite::SumRange part{.after = cursor_.after(), .to = {}, .limit = view_part_records};
  auto work = [this, &part] { return store_.sums(part); };
  HANSA_CO_TRY(const auto mine, co_await io::blocking(io::Pool::maintenance, std::move(work)));
  if (mine.head_version == 0) co_return {};  // The view changed while it was read.
  const std::string question = encode_part_request({.part = {.after = part.after, .to = mine.last}, .sums = mine});
  std::map<std::string, meta::ViewSums> theirs;
  const auto members = members_.members();
  for (const cluster::MemberState* member : cluster::some_peers(members, members_.self(), comparisons_++)) {
    if (!member->alive) continue;
    auto sums = co_await ask(member->id, question);  // Errors are ignored, because liveness is monitored elsewhere.
    if (!sums && sums.error().code == ErrorCode::cancelled) co_return sums.error();
    if (sums && sums->head_version == mine.head_version) theirs[member->id.value()] = *std::move(sums);
  }
  if (theirs.empty()) co_return {};  // Try the same range again next time.
  std::string peers;
  std::set<std::string> records;
  for (const auto& [id, sums] : theirs) {
    const auto prefixes = differing(mine, sums);
    if (prefixes.empty()) continue;
    ++differences_;
    strings::append_item(peers, ", ", id);
    records.insert(prefixes.begin(), prefixes.end());
  }
  const bool load = !peers.empty() && should_reload(members_.self().value(), mine, theirs, cursor_.differed());
  cursor_.compared(part.after, mine.last, !peers.empty());
  if (peers.empty()) co_return {};
  std::string names;
  for (const auto& prefix : records) strings::append_item(names, ", ", prefix);
  log_.error(
      load ? "this node's view of the metadata differs from a peer's at the same version; reloading this node's view"
           : "this node's view of the metadata differs from a peer's at the same version; the peer is expected to "
             "reload its view",
      {{"peers", peers}, {"key_prefixes", names}, {"head_version", mine.head_version}});
  if (load) store_.resync("the view differs from that of " + peers + " in " + names);
  co_return {};
}

}  // namespace hansa::node
