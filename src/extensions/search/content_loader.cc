#include "extensions/search/content_loader.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/io/wait.h"
#include "catalog/jobs/parallel.h"

namespace hansa::search {

io::Task<Result<void>> ContentLoader::load(std::vector<ManifestChange>& changes, io::Duration timeout) {
  std::uint64_t bytes = 0;
  bool timed_out = false;
  jobs::Step step = [&](std::size_t index) -> io::Task<Result<void>> {
    ManifestChange& change = changes[index];
    if (change.action != ManifestChange::Action::read_content) co_return {};
    if (timed_out || bytes >= max_step_bytes) co_return {};
    auto loaded = co_await io::with_deadline(timeout, load_one(change, bytes));
    if (loaded || loaded.error().code == ErrorCode::cancelled) co_return loaded;
    timed_out = timed_out || loaded.error().code == ErrorCode::timeout;
    log_.debug("failed to read an image for the search index; retrying later",
               {{"repository", change.repository.text()},
                {"digest", change.digest.text()},
                {"error", loaded.error().message}});
    co_return {};
  };
  co_return co_await jobs::run_parallel(changes.size(), max_concurrent_reads, std::move(step));
}

io::Task<Result<void>> ContentLoader::load_one(ManifestChange& change, std::uint64_t& bytes) {
  std::optional<io::Semaphore::Permit> permit;
  HANSA_CO_TRY(std::string body, co_await read(change.repository, change.digest, change.fields.size, permit));
  bytes += body.size();
  auto parse_body = [&] {
    read_manifest_body(std::exchange(body, {}), change.fields);
    return describe_manifest(change.fields);
  };
  change.content = co_await thread_.run(std::move(parse_body));
  const Summary& summary = change.content->summary;
  if (summary.config_state == ConfigState::pending) {
    HANSA_CO_TRY(const auto digest, oci::Digest::parse(summary.config.digest));
    HANSA_CO_TRY(const std::string config, co_await read(change.repository, digest, summary.config.size, permit));
    bytes += config.size();
    auto parse_config = [&] {
      add_config(config, *change.content);
      return true;
    };
    co_await thread_.run(std::move(parse_config));
  }
  co_return {};
}

// An imported manifest may state a wrong size, so `size` is only a hint. A blob beyond the limit is returned as empty,
// which is not valid JSON.
io::Task<Result<std::string>> ContentLoader::read(const oci::RepositoryName& repository, oci::Digest digest,
                                                  std::uint64_t size, std::optional<io::Semaphore::Permit>& permit) {
  constexpr std::uint64_t limit = std::max(oci::max_manifest_size, max_config_bytes);
  HANSA_CO_TRY(const auto reader,
               co_await plane_.open_range(
                   {.repository = repository, .digest = digest, .size = size, .length = limit, .once = true}));
  if (reader->size() > large_read_bytes && !permit) {
    HANSA_CO_TRY(auto taken, co_await large_reads_.take(std::chrono::hours(1)));  // The caller's deadline is earlier.
    permit.emplace(std::move(taken));
  }
  std::string blob(reader->size() <= limit ? reader->size() : 0, '\0');
  // A blob that is still arriving from another member is read in pieces.
  for (std::size_t at = 0; at < blob.size();) {
    HANSA_CO_TRY(const std::size_t count,
                 co_await reader->read(at, std::as_writable_bytes(std::span(blob)).subspan(at)));
    if (count == 0) co_return make_error(ErrorCode::io, "the blob " + digest.text() + " is truncated");
    at += count;
  }
  co_return blob;
}

}  // namespace hansa::search
