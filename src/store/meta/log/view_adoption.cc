#include "store/meta/log/view_adoption.h"

#include <utility>

#include "store/meta/log/log_client.h"
#include "store/meta/log/state_machine.h"

namespace hansa::meta::log {
namespace {

Result<Position> position_of_copy(const StorePorts& ports, const StoreOptions& options, const std::string& copy) {
  sqlite::DatabaseOptions file = options.view;
  file.path = copy;
  HANSA_TRY(const auto replica, sqlite::Replica::open(ports.disk, ports.clock, ports.log, file, {}));
  const sqlite::ReplicaPosition stored = replica->position();
  const auto state = decode_state(stored.origin, options.cluster_id);
  if (state && state->revision == stored.revision && !state->sealed) return state->position;
  return make_error(ErrorCode::corrupt, "the copy is not a complete view of this cluster's metadata");
}

io::Task<Result<void>> check_and_move_copy(const StorePorts& ports, const StoreOptions& options,
                                           const std::string& copy) {
  auto read = [&] { return position_of_copy(ports, options, copy); };
  HANSA_CO_TRY(const Position position, co_await io::blocking(io::Pool::metadata, std::move(read)));
  Health health(ports, options.timings);
  LogClient client(ports, options, health);
  HANSA_CO_TRY(const Relation relation, co_await client.relate(position.entry, short_hash(position.hash)));
  if (relation != Relation::on_chain) {
    co_return make_error(ErrorCode::corrupt, "the commit log does not have the last entry of the copied view");
  }
  auto move = [&]() -> Result<void> {
    HANSA_TRY(const auto file, ports.disk.open(copy, io::OpenMode::write));
    HANSA_RETURN_IF_ERROR(file->sync());
    // SQLite would apply the write-ahead log of a deleted view to the copy, also one that a power failure brings back.
    const std::string& path = options.view.path;
    sqlite::Replica::remove_files(ports.disk, path);
    if (ports.disk.info(path + "-wal")) return make_error(ErrorCode::io, "failed to remove " + path + "-wal");
    HANSA_RETURN_IF_ERROR(ports.disk.sync_directory(path.substr(0, path.rfind('/'))));
    return ports.disk.rename(copy, path);
  };
  co_return co_await io::blocking(io::Pool::sync, std::move(move));
}

}  // namespace

io::Task<Result<void>> adopt_view(const StorePorts& ports, const StoreOptions& options, std::string copy) {
  auto adopted = co_await check_and_move_copy(ports, options, copy);
  auto remove = [&] {
    for (const char* suffix : {"", ".damaged"}) sqlite::Replica::remove_files(ports.disk, copy + suffix);
  };
  co_await io::blocking(io::Pool::metadata, std::move(remove));
  co_return adopted;
}

}  // namespace hansa::meta::log
