#include "store/meta/log/entry.h"

#include <utility>

#include "base/bytes.h"
#include "store/meta/log/frame.h"

namespace hansa::meta::log {
namespace {

struct OperationEncoder {
  Encoder& out;
  void operator()(const Commit& commit) const {
    out.text(commit.operation).count(commit.compares.size());
    for (const Compare& compare : commit.compares) {
      out.text(compare.key).u64(compare.equals).u8(compare.field == Compare::Field::create ? 1 : 0);
    }
    out.count(commit.puts.size());
    for (const Put& put : commit.puts) out.text(put.key).text(put.value).u64(put.lease);
    out.count(commit.deletes.size());
    for (const std::string& key : commit.deletes) out.text(key);
  }
  void operator()(const op::OpenNodeLease& open) const { out.u64(open.ttl_ms).u32(open.format); }
  void operator()(const op::ExpireNodeLease& expire) const { out.u64(expire.lease).u64(expire.sequence); }
  void operator()(const op::ReleaseLease& release) const { out.u64(release.lease); }
  void operator()(const op::RaiseFormat& raise) const { out.u32(raise.format); }
  void operator()(const op::RecordDeletion& deletion) const { out.u64(deletion.trim_point); }
  void operator()(op::Renew) const {}
  void operator()(op::CloseNodeLease) const {}
  void operator()(op::ClearAlarm) const {}
  void operator()(op::Seal) const {}
};

// The elements of a braced list are evaluated in order.
Commit read_commit(Decoder& in) {
  Commit commit;
  commit.operation = in.text();
  in.repeat([&] {
    commit.compares.push_back({in.text(), in.u64(), in.u8() == 1 ? Compare::Field::create : Compare::Field::mod});
  });
  in.repeat([&] { commit.puts.push_back({in.text(), in.text(), in.u64()}); });
  in.repeat([&] { commit.deletes.push_back(in.text()); });
  return commit;
}

Operation read_operation(Decoder& in) {
  switch (in.u8()) {
    case 0: return op::Renew{};
    case 1: return read_commit(in);
    case 2: return op::OpenNodeLease{in.u64(), in.u32()};
    case 3: return op::CloseNodeLease{};
    case 4: return op::ExpireNodeLease{in.u64(), in.u64()};
    case 5: return op::ReleaseLease{in.u64()};
    case 6: return op::RaiseFormat{in.u32()};
    case 7: return op::ClearAlarm{};
    case 8: return op::RecordDeletion{in.u64()};
    case 9: return op::Seal{};
    default: in.fail(); return op::Renew{};
  }
}

}  // namespace

std::string encode_operation(const Operation& operation) {
  Encoder out;
  out.u8(static_cast<std::uint8_t>(operation.index()));
  std::visit(OperationEncoder{out}, operation);
  return out.take();
}

std::string encode_batch(const BatchId& id, std::span<const std::string_view> operations) {
  Encoder out;
  out.u64(id.lease).u64(id.nonce).u64(id.sequence).count(operations.size());
  for (const std::string_view operation : operations) out.text(operation);
  return out.take();
}

std::optional<Batch> decode_batch(std::string_view bytes) {
  Decoder in(bytes);
  Batch batch{.id = {in.u64(), in.u64(), in.u64()}, .operations = {}};
  in.repeat([&] {
    Decoder one(in.view());
    batch.operations.push_back(read_operation(one));
    if (!one.finished()) in.fail();
  });
  if (!in.finished()) return std::nullopt;
  return batch;
}

Entry make_entry(std::string_view cluster_id, std::uint32_t format, const Position& previous,
                 std::span<const std::string_view> batches) {
  Encoder out;
  out.u64(previous.entry + 1).text(previous.hash).count(batches.size());
  for (const std::string_view batch : batches) out.text(batch);
  auto entry =
      decode_entry(io::share_bytes(encode_frame(FrameKind::entry, format, cluster_id, out.take())), cluster_id);
  HANSA_ASSERT(entry && entry->bytes->size() <= max_item_bytes, "a new entry is readable and fits an item");
  return *std::move(entry);
}

Result<Entry> decode_entry(io::SharedBytes bytes, std::string_view cluster_id) {
  HANSA_TRY(const Frame frame, decode_frame(*bytes, FrameKind::entry, cluster_id));
  Decoder in(frame.payload);
  Entry entry;
  entry.position = {.entry = in.u64(), .hash = frame_hash(*bytes)};
  entry.previous_hash = in.text();
  in.repeat([&] { entry.batches.push_back(in.view()); });
  if (!in.finished()) return malformed_error();
  entry.bytes = std::move(bytes);
  return entry;
}

bool is_seal(const Entry& entry) {
  const auto batch = entry.batches.size() == 1 ? decode_batch(entry.batches.front()) : std::nullopt;
  return batch && batch->operations.size() == 1 && std::holds_alternative<op::Seal>(batch->operations.front());
}

std::string short_hash(std::string_view hash) {
  constexpr std::size_t bytes = 8;
  return hex_encode(as_bytes(hash.substr(0, bytes)));
}

std::string encode_trim_point(std::string_view cluster_id, std::uint32_t format, const TrimPoint& point) {
  Encoder out;
  out.u64(point.number).u64(point.from).u64(point.through);
  out.u64(static_cast<std::uint64_t>(point.written_at.time_since_epoch().count()));
  for (const CheckpointRef* ref : {&point.checkpoint, &point.previous}) {
    out.text(ref->name).u64(ref->entry).text(ref->hash);
  }
  return encode_frame(FrameKind::trim_point, format, cluster_id, out.take());
}

Result<TrimPoint> decode_trim_point(std::string_view bytes, std::string_view cluster_id) {
  HANSA_TRY(const Frame frame, decode_frame(bytes, FrameKind::trim_point, cluster_id));
  Decoder in(frame.payload);
  TrimPoint point{.number = in.u64(),
                  .from = in.u64(),
                  .through = in.u64(),
                  .written_at = io::WallTime(io::Duration(static_cast<std::int64_t>(in.u64()))),
                  .checkpoint = {in.text(), in.u64(), in.text()},
                  .previous = {in.text(), in.u64(), in.text()}};
  if (!in.finished() || point.from > point.through || point.through >= point.checkpoint.entry) return malformed_error();
  return point;
}

}  // namespace hansa::meta::log
