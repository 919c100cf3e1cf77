#include "extensions/migrate/zot/bolt_file.h"

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "base/io/wait.h"

namespace hansa::importer::zot {
namespace {

constexpr std::size_t page_header_size = 16;
constexpr std::size_t element_size = 16;
constexpr std::size_t bucket_header_size = 16;
constexpr std::size_t meta_size = 64;
constexpr std::uint64_t bolt_magic = 0xED0CDAED;
constexpr std::uint64_t bolt_version = 2;
constexpr std::uint64_t branch_page = 1;
constexpr std::uint64_t leaf_page = 2;
constexpr std::uint64_t min_page_size = 1 * KiB;
constexpr std::uint64_t max_page_size = 64 * KiB;

// REQUIRES: the field lies within `bytes`.
std::uint64_t little_endian(std::string_view bytes, std::size_t offset, std::size_t size) {
  std::uint64_t value = 0;
  for (std::size_t i = size; i > 0; --i) value = value << 8 | static_cast<unsigned char>(bytes[offset + i - 1]);
  return value;
}

std::uint64_t fnv1a(std::string_view bytes) {
  std::uint64_t hash = 0xCBF29CE484222325;
  for (const char byte : bytes) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x100000001B3;
  return hash;
}

Error malformed(const std::string& what) {
  return make_error(ErrorCode::corrupt, Subject::file, "the file is not a valid bbolt database: " + what);
}

struct MetaPage {
  std::uint64_t page_size = 0;
  std::uint64_t root = 0;
  std::uint64_t transaction = 0;
};

std::optional<MetaPage> parse_meta_page(std::string_view page) {
  if (page.size() < page_header_size + meta_size) return std::nullopt;
  const std::string_view meta = page.substr(page_header_size, meta_size);
  const MetaPage parsed{.page_size = little_endian(meta, 8, 4),
                        .root = little_endian(meta, 16, 8),
                        .transaction = little_endian(meta, 48, 8)};
  const bool valid = little_endian(meta, 0, 4) == bolt_magic && little_endian(meta, 4, 4) == bolt_version &&
                     little_endian(meta, 56, 8) == fnv1a(meta.substr(0, 56)) && parsed.page_size >= min_page_size &&
                     parsed.page_size <= max_page_size;
  return valid ? std::optional(parsed) : std::nullopt;
}

// The content of one page of a tree. A branch has children, and a leaf has records and nested buckets.
struct TreeNode {
  std::vector<std::uint64_t> children;
  std::vector<Record> records;
  std::vector<Record> buckets;
};

Result<TreeNode> parse_node(std::string_view page) {
  if (page.size() < page_header_size) return malformed("a page is truncated");
  const std::uint64_t type = little_endian(page, 8, 2);
  const std::uint64_t count = little_endian(page, 10, 2);
  if (type != branch_page && type != leaf_page) return malformed("a tree contains a page of another type");
  if (page_header_size + count * element_size > page.size()) return malformed("a page has too many elements");
  TreeNode node;
  std::uint64_t total = 0;
  for (std::size_t index = 0; index < count; ++index) {
    const std::size_t element = page_header_size + index * element_size;
    if (type == branch_page) {
      node.children.push_back(little_endian(page, element + 8, 8));
      continue;
    }
    const std::uint64_t key = element + little_endian(page, element + 4, 4);
    const std::uint64_t key_size = little_endian(page, element + 8, 4);
    const std::uint64_t value_size = little_endian(page, element + 12, 4);
    total += key_size + value_size;
    if (key + key_size + value_size > page.size() || total > page.size()) return malformed("a record exceeds its page");
    const bool is_bucket = (little_endian(page, element, 4) & 1) != 0;
    (is_bucket ? node.buckets : node.records)
        .push_back({std::string(page.substr(key, key_size)), std::string(page.substr(key + key_size, value_size))});
  }
  return node;
}

class BoltCursor {
 public:
  BoltCursor(BoltBytes file, std::string bucket) : file_(std::move(file)), bucket_(std::move(bucket)) {}

  Result<std::vector<Record>> operator()() { return page_size_ != 0 ? next_records() : first_records(); }

 private:
  Result<std::vector<Record>> first_records() {
    HANSA_TRY(const MetaPage meta, newest_meta_page());
    page_size_ = meta.page_size;
    pending_ = {meta.root};
    while (!pending_.empty()) {
      HANSA_TRY(const TreeNode node, next_node());
      for (const Record& bucket : node.buckets) {
        if (bucket.key == bucket_) return enter_bucket(bucket.value);
      }
    }
    return std::vector<Record>();
  }

  // A small bucket has no root page. Its only leaf follows its header.
  Result<std::vector<Record>> enter_bucket(std::string_view value) {
    pending_.clear();
    if (value.size() < bucket_header_size) return malformed("a bucket header is truncated");
    if (const std::uint64_t root = little_endian(value, 0, 8); root != 0) {
      pending_ = {root};
      return next_records();
    }
    HANSA_TRY(TreeNode node, parse_node(value.substr(bucket_header_size)));
    return std::move(node.records);
  }

  Result<std::vector<Record>> next_records() {
    while (!pending_.empty()) {
      HANSA_TRY(TreeNode node, next_node());
      if (!node.records.empty()) return std::move(node.records);
    }
    return std::vector<Record>();
  }

  Result<TreeNode> next_node() {
    const std::uint64_t id = pending_.back();
    pending_.pop_back();
    if (id >= file_.size / page_size_) return malformed("a page lies beyond the end of the file");
    HANSA_TRY(const std::string header, read(id * page_size_, page_header_size));
    const std::uint64_t size = (little_endian(header, 12, 4) + 1) * page_size_;
    if (size > max_record_bytes) return malformed("a page is too large");
    // A tree contains each page once, so this bound ends a cycle.
    visited_bytes_ += size;
    if (visited_bytes_ > file_.size) return malformed("its pages form a cycle");
    HANSA_TRY(const std::string page, read(id * page_size_, size));
    HANSA_TRY(TreeNode node, parse_node(page));
    pending_.insert(pending_.end(), node.children.rbegin(), node.children.rend());
    return node;
  }

  // Commits alternate between the first two pages, and a crash can tear either. If the first is torn, the page size and
  // therefore the position of the second are unknown.
  Result<MetaPage> newest_meta_page() {
    const auto at = [this](std::uint64_t offset) {
      return parse_meta_page(read(offset, page_header_size + meta_size).value_or(""));
    };
    const auto first = at(0);
    std::optional<MetaPage> second = first ? at(first->page_size) : std::nullopt;
    for (std::uint64_t size = min_page_size; !first && !second && size <= max_page_size; size *= 2) second = at(size);
    if (!first && !second) return malformed("it has no valid meta page");
    return !first || (second && second->transaction > first->transaction) ? *second : *first;
  }

  Result<std::string> read(std::uint64_t offset, std::size_t size) {
    std::string bytes(size, '\0');
    HANSA_TRY(const std::size_t count, file_.read(offset, std::as_writable_bytes(std::span(bytes))));
    if (count != size) return malformed("it is truncated");
    return bytes;
  }

  const BoltBytes file_;
  const std::string bucket_;
  std::uint64_t page_size_ = 0;
  std::uint64_t visited_bytes_ = 0;
  std::vector<std::uint64_t> pending_;  // A stack of the pages that are still to be read.
};

class BoltBucket final : public RecordSource {
 public:
  BoltBucket(io::Disk& disk, std::string path, std::string bucket)
      : disk_(disk), path_(std::move(path)), bucket_(std::move(bucket)) {}

  std::string location() const override { return path_; }

  io::Task<Result<std::vector<Record>>> next() override {
    return io::blocking(io::Pool::maintenance, [this]() -> Result<std::vector<Record>> {
      if (!next_) HANSA_RETURN_IF_ERROR(open());
      return next_();
    });
  }

 private:
  Result<void> open() {
    HANSA_TRY(const std::shared_ptr<io::File> file, disk_.open(path_, io::OpenMode::read));
    HANSA_TRY(const std::uint64_t size, file->size());
    next_ = bolt_records({size, std::bind_front(&io::File::read, file)}, bucket_);
    return {};
  }

  io::Disk& disk_;
  const std::string path_;
  const std::string bucket_;
  NextRecords next_;
};

}  // namespace

NextRecords bolt_records(BoltBytes file, std::string bucket) {
  return BoltCursor(std::move(file), std::move(bucket));
}

std::unique_ptr<RecordSource> bolt_bucket(io::Disk& disk, std::string path, std::string bucket) {
  return std::make_unique<BoltBucket>(disk, std::move(path), std::move(bucket));
}

Result<std::string> bolt_fingerprint(io::Disk& disk, const std::string& path) {
  HANSA_TRY(const auto file, disk.open(path, io::OpenMode::read));
  // The first pages contain the number and the root of the last two transactions, and other pages with records.
  std::string start(2 * max_page_size, '\0');
  HANSA_RETURN_IF_ERROR(file->read(0, std::as_writable_bytes(std::span(start))));
  return std::to_string(fnv1a(start));
}

}  // namespace hansa::importer::zot
