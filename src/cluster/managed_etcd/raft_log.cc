#include "cluster/managed_etcd/raft_log.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <optional>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>

#include "net/pki/files.h"
#include "store/blob/crc32c.h"

namespace hansa::managed_etcd {
namespace {

// A frame is a little-endian header, a record, and padding to a multiple of the header's size. The header's last byte
// has the length of the padding, and the other bytes have the length of the record.
constexpr std::size_t frame_header_bytes = 8;
constexpr unsigned has_padding_bit = 0x80;
constexpr std::size_t sector_bytes = 512;
constexpr std::size_t max_wal_file_bytes = 1 * GiB;  // etcd begins a new file after 64 MB.

// The types of records, and the field numbers of a record and of the messages in it.
constexpr std::uint64_t entry_record = 2, state_record = 3, checksum_record = 4, snapshot_record = 5;
constexpr unsigned record_type = 1, record_checksum = 2, record_data = 3;
constexpr unsigned entry_term = 2, entry_index = 3;
constexpr unsigned state_term = 1, state_commit = 3;
constexpr unsigned snapshot_index = 1, snapshot_term = 2;

struct WalMessage {  // The fields 1 to 3 of a protobuf message.
  std::array<std::uint64_t, 4> numbers{};
  std::string_view bytes;
};

std::optional<WalMessage> parse_wal_message(std::string_view text) try {
  WalMessage message;
  for (protozero::pbf_reader reader(text.data(), text.size()); reader.next();) {
    const auto tag = reader.tag();
    if (tag < message.numbers.size() && reader.wire_type() == protozero::pbf_wire_type::varint) {
      message.numbers[tag] = reader.get_uint64();
    } else if (tag == record_data && reader.wire_type() == protozero::pbf_wire_type::length_delimited) {
      const auto view = reader.get_view();
      message.bytes = {view.data(), view.size()};
    } else {
      reader.skip();
    }
  }
  return message;
} catch (const protozero::exception&) {
  return std::nullopt;
}

std::size_t frame_padding(std::size_t length) {
  return (frame_header_bytes - length % frame_header_bytes) % frame_header_bytes;
}

// etcd preallocates its files, so a sector that a crash has kept from the disk reads as zeros.
bool has_unwritten_sector(std::string_view file, std::size_t from, std::size_t to) {
  while (from < to) {
    const std::size_t end = std::min(to, (from / sector_bytes + 1) * sector_bytes);
    if (file.substr(from, end - from).find_first_not_of('\0') == std::string_view::npos) return true;
    from = end;
  }
  return false;
}

// A sector is written whole or not at all, and a header lies within one. So no crash leaves an empty header with data
// after it in its sector, or a header that contradicts itself.
bool is_damaged_header(std::string_view file, std::size_t offset, std::size_t length) {
  if (length == 0)
    return !has_unwritten_sector(file, offset, std::min(file.size(), (offset / sector_bytes + 1) * sector_bytes));
  const std::size_t padding = frame_padding(length);
  const std::size_t declared = static_cast<unsigned char>(file[offset + frame_header_bytes - 1]);
  return length > max_wal_file_bytes || declared != (padding == 0 ? 0 : has_padding_bit | padding);
}

struct WalEnd {  // What the valid records of a log add up to.
  RaftPosition last;
  RaftPosition snapshot;  // The newest one that the log names.
  std::uint64_t term = 0;
  std::uint64_t commit = 0;
  std::uint32_t checksum = 0;  // Of the data of all records.
  std::string file;
  std::size_t offset = 0;   // Of the first byte after the last valid frame in `file`.
  std::size_t written = 0;  // The length of `file` without the zeros at its end.
};

// Returns false, and leaves `end` unchanged, if the record is malformed or has the wrong checksum.
bool add_wal_record(WalEnd& end, std::string_view text) {
  const auto record = parse_wal_message(text);
  if (!record) return false;
  const std::uint64_t type = record->numbers[record_type];
  const auto checksum = static_cast<std::uint32_t>(record->numbers[record_checksum]);
  // Each file begins with the checksum of the earlier files, the oldest of which etcd has deleted.
  const bool begins_log = type == checksum_record && end.checksum == 0;
  if (!begins_log && checksum != blob::crc32c(as_bytes(record->bytes), end.checksum)) return false;
  const auto content = parse_wal_message(record->bytes);
  if (!content) return false;
  const auto& field = content->numbers;
  end.checksum = checksum;
  // An entry replaces the entries from its index on, so the last one in the file ends the log.
  if (type == entry_record) end.last = {.term = field[entry_term], .index = field[entry_index]};
  if (type == snapshot_record) end.snapshot = {.term = field[snapshot_term], .index = field[snapshot_index]};
  if (type == state_record) {
    end.term = field[state_term];
    end.commit = field[state_commit];
  }
  return true;
}

// A file that ends early, and is not the last one, shows in the first checksum of the next file.
Result<void> add_wal_file(WalEnd& end, std::string_view file) {
  const auto damaged = [&end] {
    return make_error(ErrorCode::corrupt, Subject::file,
                      fmt::format("etcd's log {} is damaged at byte {}", end.file, end.offset));
  };
  end.written = file.find_last_not_of('\0') + 1;
  for (end.offset = 0; end.offset + frame_header_bytes <= file.size();) {
    std::size_t length = 0;
    for (std::size_t i = frame_header_bytes - 1; i-- > 0;)
      length = length << 8 | static_cast<unsigned char>(file[end.offset + i]);
    const std::size_t begin = end.offset + frame_header_bytes;
    const std::size_t next = begin + length + frame_padding(length);
    if (is_damaged_header(file, end.offset, length)) return damaged();
    if (length == 0 || next > file.size()) break;
    if (!add_wal_record(end, file.substr(begin, length))) {
      if (has_unwritten_sector(file, begin, next)) break;
      return damaged();
    }
    end.offset = next;
  }
  return {};
}

Result<WalEnd> read_wal(io::Disk& disk, const std::string& directory) {
  WalEnd end;
  HANSA_TRY(const auto entries, disk.list(directory));
  for (const auto& entry : entries) {
    if (!entry.name.ends_with(".wal")) continue;
    end.file = directory + "/" + entry.name;
    HANSA_TRY(const std::string file, pki::read_file(disk, end.file, max_wal_file_bytes));
    HANSA_RETURN_IF_ERROR(add_wal_file(end, file));
  }
  // A snapshot from the leader replaces the log, but only once the commit index has reached the snapshot.
  if (end.last.index < end.snapshot.index && end.snapshot.index <= end.commit) end.last = end.snapshot;
  if (end.last.index == 0) return make_error(ErrorCode::corrupt, Subject::file, directory + " has no Raft entry");
  end.last.ignored_bytes = end.written - std::min(end.written, end.offset);
  return end;
}

std::string frame_that_commits(const WalEnd& end) {
  std::string state;
  protozero::pbf_writer state_fields(state);
  state_fields.add_uint64(state_term, std::max(end.term, end.last.term));
  state_fields.add_uint64(state_commit, std::max(end.commit, end.last.index));
  std::string record;
  protozero::pbf_writer record_fields(record);
  record_fields.add_uint64(record_type, state_record);
  record_fields.add_uint32(record_checksum, blob::crc32c(as_bytes(state), end.checksum));
  record_fields.add_bytes(record_data, state);
  const std::size_t padding = frame_padding(record.size());
  std::string header(frame_header_bytes, '\0');
  header.front() = static_cast<char>(record.size());  // Four numbers take fewer than 128 bytes.
  if (padding != 0) header.back() = static_cast<char>(has_padding_bit | padding);
  return header + record + std::string(padding, '\0');
}

}  // namespace

Result<RaftPosition> read_last_entry(io::Disk& disk, const std::string& directory) {
  HANSA_TRY(const WalEnd end, read_wal(disk, directory));
  return end.last;
}

Result<void> commit_all_entries(io::Disk& disk, const std::string& directory) {
  HANSA_TRY(const WalEnd end, read_wal(disk, directory));
  HANSA_TRY(const auto file, disk.open(end.file, io::OpenMode::write));
  HANSA_RETURN_IF_ERROR(file->truncate(end.offset));
  return file->write(end.offset, as_bytes(frame_that_commits(end)));
}

}  // namespace hansa::managed_etcd
