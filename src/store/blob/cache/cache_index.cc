#include "store/blob/cache/cache_index.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "store/blob/disk/sidecar.h"

namespace hansa::blob {
namespace {

constexpr std::size_t max_remembered_absent_blobs = 4096;

bool is_being_read(const CacheEntry& entry) {
  return entry.readers.use_count() > 1;
}

// Removes a number and the following '-' from the front of `text`.
std::optional<std::uint64_t> take_number(std::string_view& text) {
  std::uint64_t value = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), value);
  text.remove_prefix(static_cast<std::size_t>(parsed.ptr - text.data()));
  if (parsed.ec != std::errc() || !text.starts_with('-')) return std::nullopt;
  text.remove_prefix(1);
  return value;
}

}  // namespace

std::string CacheEntry::file_name() const {
  return fmt::format("{}{}-{}-{}-{}", secondary ? "s" : "", sequence, size, oci::to_string(digest.algorithm()),
                     digest.hex());
}

std::optional<CacheEntry> CacheEntry::parse(std::string_view file_name) {
  const bool secondary = file_name.starts_with('s');
  if (secondary) file_name.remove_prefix(1);
  const auto sequence = take_number(file_name);
  const auto size = take_number(file_name);
  std::string text(file_name);
  std::ranges::replace(text, '-', ':');
  const auto digest = oci::Digest::parse(text);
  if (!sequence || !size || !digest) return std::nullopt;
  return CacheEntry{.sequence = *sequence, .size = *size, .digest = *digest, .secondary = secondary};
}

std::uint64_t cached_file_size(std::uint64_t blob_size) {
  const std::uint64_t bytes = blob_size + disk::sidecar_size(blob_size);
  constexpr std::uint64_t block_size = 4096;  // The usual block size of a file system.
  return (bytes + block_size - 1) / block_size * block_size;
}

std::vector<CacheEntry> CacheIndex::load(std::vector<CacheEntry> entries) {
  std::ranges::sort(entries, {}, &CacheEntry::sequence);
  std::vector<CacheEntry> surplus;
  const MutexLock guard(mutex_);
  for (const CacheEntry& entry : entries) {
    last_sequence_ = entry.sequence;
    if (const auto replaced = insert(entry)) surplus.push_back(*replaced);
  }
  evict(0, surplus);
  return surplus;
}

bool CacheIndex::contains(const oci::Digest& digest) const {
  const MutexLock guard(mutex_);
  return entries_.peek(digest) != nullptr;
}

std::optional<CacheEntry> CacheIndex::use(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  const CacheEntry* const found = entries_.peek(digest);
  if (found == nullptr) return std::nullopt;
  // The reads that directly follow each other may all belong to one pull.
  if (found->used_at < last_sequence_ && has_older_than(found->used_at)) secondary_.take(digest);
  CacheEntry& entry = touch(digest);
  if (!entry.readers) entry.readers = std::make_shared<const bool>();
  return entry;
}

// REQUIRES: the blob is present.
CacheEntry& CacheIndex::touch(const oci::Digest& digest) {
  secondary_.use(digest);
  CacheEntry& entry = *entries_.use(digest);
  entry.idle = false;
  entry.used_at = last_sequence_;
  return entry;
}

bool CacheIndex::has_older_than(std::uint64_t used_at) const {
  return entries_.size() > 0 && entries_.oldest().used_at < used_at;
}

void CacheIndex::note_ranges(const oci::Digest& digest) {
  const MutexLock guard(mutex_);
  secondary_.take(digest);
  if (entries_.peek(digest) == nullptr) remember(digest, {.has_ranges = true});
}

void CacheIndex::remember(const oci::Digest& digest, Past past) {
  absent_.put(digest, past, 0);
  if (absent_.size() > max_remembered_absent_blobs) absent_.take_oldest();
}

std::optional<std::vector<CacheEntry>> CacheIndex::reserve(std::uint64_t size, std::uint64_t min_freed) {
  const std::uint64_t bytes = cached_file_size(size);
  const MutexLock guard(mutex_);
  if (reserved_bytes_ + bytes > max_bytes_ || reserved_files_ >= max_files_ || min_freed > entries_.weight())
    return std::nullopt;
  reserved_bytes_ += bytes;
  ++reserved_files_;
  std::vector<CacheEntry> evicted;
  evict(min_freed, evicted);
  return evicted;
}

void CacheIndex::release(std::uint64_t size) {
  const MutexLock guard(mutex_);
  reserved_bytes_ -= cached_file_size(size);
  --reserved_files_;
}

CacheEntry CacheIndex::new_entry(const oci::Digest& digest, std::uint64_t size, bool secondary) {
  const MutexLock guard(mutex_);
  return {.sequence = ++last_sequence_, .size = size, .digest = digest, .secondary = secondary};
}

std::optional<CacheEntry> CacheIndex::commit(const CacheEntry& entry) {
  const MutexLock guard(mutex_);
  reserved_bytes_ -= cached_file_size(entry.size);
  --reserved_files_;
  return insert(entry);
}

bool CacheIndex::remove(const CacheEntry& entry) {
  const MutexLock guard(mutex_);
  const CacheEntry* found = entries_.peek(entry.digest);
  return found != nullptr && found->sequence == entry.sequence && take(entry.digest).has_value();
}

std::vector<CacheEntry> CacheIndex::take_idle() {
  std::vector<CacheEntry> idle;
  const MutexLock guard(mutex_);
  while (entries_.size() > 0 && entries_.oldest().idle) idle.push_back(*take(entries_.oldest().digest));
  entries_.for_each([](CacheEntry& entry) { entry.idle = true; });
  return idle;
}

std::vector<CacheEntry> CacheIndex::shrink(std::uint64_t bytes) {
  std::vector<CacheEntry> evicted;
  const MutexLock guard(mutex_);
  evict(std::min(bytes, entries_.weight()), evicted);
  return evicted;
}

std::uint64_t CacheIndex::bytes() const {
  const MutexLock guard(mutex_);
  return entries_.weight();
}

std::uint64_t CacheIndex::files() const {
  const MutexLock guard(mutex_);
  return entries_.size();
}

std::optional<CacheEntry> CacheIndex::insert(const CacheEntry& entry) {
  const auto replaced = take(entry.digest);
  const auto past = absent_.take(entry.digest);
  const bool is_in_use = past && (past->has_ranges || has_older_than(past->used_at));
  entries_.put(entry.digest, entry, cached_file_size(entry.size));
  if (entry.secondary && !is_in_use) secondary_.put(entry.digest, entry.digest, 0);
  touch(entry.digest);
  return replaced;
}

std::optional<CacheEntry> CacheIndex::take(oci::Digest digest) {
  secondary_.take(digest);
  return entries_.take(digest);
}

// A blob that is being read counts as just used. Its removal would not free its space anyway.
oci::Digest CacheIndex::next_to_evict() {
  for (std::size_t left = secondary_.size(); left > 0; --left) {
    const oci::Digest digest = secondary_.oldest();
    if (!is_being_read(*entries_.peek(digest))) return digest;
    touch(digest);
  }
  for (std::size_t left = entries_.size(); left > 0 && is_being_read(entries_.oldest()); --left) {
    touch(entries_.oldest().digest);
  }
  return entries_.oldest().digest;
}

void CacheIndex::evict(std::uint64_t min_freed, std::vector<CacheEntry>& evicted) {
  const std::uint64_t target = std::min(entries_.weight() - min_freed, max_bytes_ - reserved_bytes_);
  while (entries_.weight() > target || entries_.size() + reserved_files_ > max_files_) {
    const CacheEntry& entry = evicted.emplace_back(*take(next_to_evict()));
    if (entry.secondary) remember(entry.digest, {.used_at = entry.used_at});
  }
}

}  // namespace hansa::blob
