#include "extensions/migrate/registry/blob_copier.h"

#include <algorithm>

#include "base/io/http_retry.h"
#include "net/upstream/guessed_time.h"

namespace hansa::importer {
namespace {

// Reads a blob from an offset on, and asks for the rest when a download breaks.
class ResumedDownload final : public io::ByteSource {
 public:
  // `body` is an open download from `offset` on, or null.
  ResumedDownload(SourceRegistry& source, oci::RepositoryName name, oci::Digest digest, std::uint64_t offset,
                  std::shared_ptr<io::ByteSource> body)
      : source_(source), name_(std::move(name)), digest_(digest), offset_(offset), body_(std::move(body)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    for (int downloads = 1;; ++downloads) {
      if (!body_) {
        HANSA_CO_TRY(auto download, co_await source_.open_blob(name_, digest_, offset_));
        body_ = std::move(download.body);
      }
      const auto count = co_await body_->read(out);
      if (count) offset_ += *count;
      if (count || !io::is_transient(count.error().code) || downloads == max_fruitless_downloads) co_return count;
      body_.reset();
    }
  }

 private:
  SourceRegistry& source_;
  const oci::RepositoryName name_;
  const oci::Digest digest_;
  std::uint64_t offset_;
  std::shared_ptr<io::ByteSource> body_;
};

SourceFile file_in_memory(io::SharedBytes bytes) {
  return {bytes->size(),
          [bytes](std::uint64_t offset) { return std::make_shared<io::BufferedSource>(bytes->substr(offset)); }};
}

}  // namespace

io::Task<Result<bool>> BlobCopier::copy(const RepositoryPlan& plan, oci::Descriptor blob) {
  HANSA_CO_TRY(const auto turn,
               co_await in_work_.take(plan.name.text() + "@" + blob.digest.text(), max_import_turn_wait));
  const std::pair key(&plan, blob.digest);
  if (outcomes_.contains(key)) {
    if (!outcomes_.at(key)) co_return outcomes_.at(key).error();
    co_return false;
  }
  const auto placed = co_await place(plan, blob);
  if (placed || !io::is_transient(placed.error().code))
    outcomes_.emplace(key, placed ? Result<void>() : placed.error());
  co_return placed;
}

// Main path: one blob into one repository.
io::Task<Result<bool>> BlobCopier::place(const RepositoryPlan& plan, oci::Descriptor blob) {
  // 1. Wait while another repository receives the blob. Only the first transfer keeps the others waiting.
  HANSA_CO_TRY(auto turn, co_await in_work_.take(blob.digest.text(), max_import_turn_wait));
  std::optional<io::PerClientSemaphore::Permit> first(std::move(turn));
  const bool is_planned = plan.blobs.contains(blob.digest);
  std::optional<oci::RepositoryName> location = is_planned ? plan.blobs.at(blob.digest).location : std::nullopt;
  if (location != plan.name && delivered_.contains(blob.digest)) location = delivered_.at(blob.digest);
  if (location) first.reset();
  const bool needs_bytes = is_planned && !location;

  // 2. Wait for a free transfer.
  std::optional<io::Semaphore::Permit> large;
  if (!location && blob.size >= large_import_blob) {
    HANSA_CO_TRY(auto permit, co_await large_transfers_.take(max_import_turn_wait));
    large.emplace(std::move(permit));
  }
  HANSA_CO_TRY(const auto transfer, co_await transfers_.take(max_import_turn_wait));

  // 3. A manifest can name any digest, so only a repository that has the blob at the source may mount it here.
  if (!needs_bytes && location != plan.name)
    HANSA_CO_RETURN_IF_ERROR(co_await source_.head_blob(plan.name, blob.digest));

  // 4. Mount or upload it.
  const auto open_file = [&]() -> io::Task<Result<SourceFile>> {
    HANSA_CO_TRY(const SourceFile file, co_await open(plan.name, blob, !needs_bytes));
    co_return needs_bytes ? with_progress(file, std::make_shared<BlobProgress>(progress_)) : file;
  };
  SourceBlob offered{
      .digest = blob.digest, .file = {}, .open = open_file, .is_missing = is_planned && location != plan.name};
  if (location != plan.name) offered.mount_from = location;
  HANSA_CO_TRY(const bool is_new, co_await destination_.put_blob(plan.name, offered));
  if (is_new) delivered_.insert_or_assign(blob.digest, plan.name);
  co_return is_new;
}

// A download that is certain begins before the upload, which would otherwise time out during a pause of the source.
io::Task<Result<SourceFile>> BlobCopier::open(oci::RepositoryName name, oci::Descriptor blob, bool may_be_mounted) {
  if (io::SharedBytes kept = configs_.find(blob.digest.text())) {
    if (!may_be_mounted && config_origins_.at(blob.digest) != name)
      HANSA_CO_RETURN_IF_ERROR(co_await source_.head_blob(name, blob.digest));
    co_return file_in_memory(std::move(kept));
  }
  const auto begun = std::make_shared<upstream::BlobDownload>();
  if (!may_be_mounted && blob.size <= upstream::max_dated_part_bytes) {
    HANSA_CO_TRY(auto bytes, co_await read_whole(name, blob.digest));
    co_return file_in_memory(std::move(bytes));
  }
  if (!may_be_mounted) {
    HANSA_CO_TRY(*begun, co_await source_.open_blob(name, blob.digest, 0));
  }
  const auto from = [this, name, digest = blob.digest, begun](std::uint64_t offset) {
    const auto body = std::exchange(begun->body, nullptr);
    return std::make_shared<ResumedDownload>(source_, name, digest, offset, offset == 0 ? body : nullptr);
  };
  co_return SourceFile{begun->size.value_or(blob.size), from};
}

io::Task<Result<io::SharedBytes>> BlobCopier::read_whole(oci::RepositoryName name, oci::Digest digest) {
  const auto download = std::make_shared<ResumedDownload>(source_, name, digest, 0, nullptr);
  HANSA_CO_TRY(std::string bytes, co_await io::read_to_end(download, upstream::max_dated_part_bytes));
  if (oci::Digest::compute(digest.algorithm(), as_bytes(bytes)) != digest) {
    co_return make_error(ErrorCode::corrupt, "its bytes at the source have another digest");
  }
  co_return io::share_bytes(std::move(bytes));
}

io::Task<Result<io::SharedBytes>> BlobCopier::read_config(oci::RepositoryName name, oci::Digest digest) {
  HANSA_CO_TRY(const auto turn, co_await in_work_.take(digest.text(), max_import_turn_wait));
  if (io::SharedBytes kept = configs_.find(digest.text())) co_return kept;
  HANSA_CO_TRY(const io::SharedBytes bytes, co_await read_whole(name, digest));
  configs_.put(digest.text(), bytes, bytes->size());
  config_origins_.insert_or_assign(digest, name);
  co_return bytes;
}

}  // namespace hansa::importer
