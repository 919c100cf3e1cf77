#include "host/node/identity.h"

#include "base/bytes.h"
#include "base/json_fields.h"
#include "base/mutant.h"
#include "catalog/records/format_record.h"

namespace hansa::node {

void for_fields(Is<Identity> auto& identity, auto field) {
  field(catalog::format_field, identity.format);
  field("cluster", identity.cluster);
  field("node", identity.node);
  field("disk", identity.disk);
  field("boot", identity.boot);
  field("next", identity.next);
  field("at", identity.at);
  field("watermark_number", identity.marks);
  field("unverified", identity.unchecked);
  field("filling", identity.filling);
  field("secret", identity.secret);
  field("measured_ms", identity.measured_ms);
}

namespace {

constexpr std::size_t max_identity_bytes = 64 * KiB;
constexpr std::size_t nonce_bytes = 16;
constexpr std::size_t node_id_bytes = 8;
constexpr std::size_t secret_bytes = 32;

std::string identity_path(const std::string& root) {
  return root + "/disk.json";
}

Error malformed_identity(const std::string& root, const std::string& problem) {
  return make_error(ErrorCode::corrupt, Subject::file,
                    identity_path(root) + " is malformed (" + problem +
                        "); it identifies the node that this directory belongs to. Restore the file from a backup, or "
                        "choose another rootDirectory");
}

}  // namespace

Identity make_identity(io::Random& random) {
  Identity identity;
  identity.cluster = random.hex(nonce_bytes);
  identity.node = random.hex(node_id_bytes);
  identity.disk = random.hex(nonce_bytes);
  identity.secret = random.hex(secret_bytes);
  return identity;
}

Result<std::optional<Identity>> read_identity(io::Disk& disk, const std::string& root) {
  auto file = disk.open(identity_path(root), io::OpenMode::read);
  if (!file && file.error().code == ErrorCode::not_found) return std::optional<Identity>{};
  if (!file) return file.error();
  HANSA_TRY(const auto size, (*file)->size());
  if (size > max_identity_bytes) return malformed_identity(root, "it is too large");
  std::string text(size, '\0');
  HANSA_TRY(const auto got, (*file)->read(0, Bytes(reinterpret_cast<std::byte*>(text.data()), text.size())));
  const auto json = parse_json(text.substr(0, got));
  // A newer format may have other fields.
  HANSA_RETURN_IF_ERROR(catalog::check_format_of_file(identity_path(root), json));
  Identity identity;
  if (const auto read = read_fields(json, identity, Strictness::complete); !read)
    return malformed_identity(root, read.error().message);
  return std::optional<Identity>(std::move(identity));
}

Result<void> write_identity(io::Disk& disk, const std::string& root, const Identity& identity) {
  const std::string text = format_json_file(json_of(identity));
  const std::string fresh = identity_path(root) + ".new";
  HANSA_TRY(auto file, disk.open(fresh, io::OpenMode::create));
  HANSA_RETURN_IF_ERROR(file->truncate(0));
  HANSA_RETURN_IF_ERROR(file->write(0, as_bytes(text)));
  HANSA_RETURN_IF_ERROR(file->sync());
  HANSA_RETURN_IF_ERROR(disk.rename(fresh, identity_path(root)));
  return disk.sync_directory(root);
}

Result<Identity> prepare_identity(io::Disk& disk, io::Random& random, const std::string& root) {
  HANSA_RETURN_IF_ERROR(disk.make_directories(root));
  HANSA_TRY(auto known, read_identity(disk, root));
  if (known) return *std::move(known);
  const Identity made = make_identity(random);
  HANSA_RETURN_IF_ERROR(write_identity(disk, root, made));
  return made;
}

Error lost_metadata(const std::string& prefix) {
  return make_error(ErrorCode::corrupt, Subject::file,
                    "the metadata store has no keys under " + prefix +
                        ", but disk.json shows that this directory was in use. Restore the metadata (see "
                        "docs/how-to/undo-a-loss.md), correct the endpoints and prefix, or move the directory away");
}

Error lost_database(const std::string& root) {
  return make_error(ErrorCode::corrupt, Subject::file,
                    root +
                        "/hansa.db is missing or empty, but disk.json shows that this directory was in use. Restore "
                        "hansa.db from a backup; or, to start with an empty registry, move the directory away");
}

bool is_same_disk(const Identity& identity, const catalog::NodeRecord& record,
                  const catalog::ReplicationWatermark* watermark) {
  if (mutant(Mutant::restored_disk_trusted)) return watermark == nullptr || record.disk == identity.disk;
  const bool later = watermark != nullptr && watermark->disk == identity.disk && watermark->number > identity.marks;
  return !later && record.disk == identity.disk && (record.boot == identity.boot || record.boot == identity.next);
}

io::Task<Result<void>> IdentityFile::write(Identity identity) {
  auto work = [this, &identity, sequence = ++requested_]() -> Result<void> {
    const MutexLock guard(mutex_);
    if (written_ > sequence) return {};  // A newer identity is already on disk.
    HANSA_RETURN_IF_ERROR(write_identity(disk_, root_, identity));
    written_ = sequence;
    return {};
  };
  co_return co_await io::blocking(io::Pool::sync, std::move(work));
}

}  // namespace hansa::node
