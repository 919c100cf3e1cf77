#include "extensions/backup/setup/served_source.h"

#include <chrono>
#include <optional>
#include <utility>

#include "base/io/wait.h"
#include "extensions/backup/setup/source_operations.h"
#include "host/api/admin/serve.h"
#include "host/api/api.h"
#include "host/api/operations.h"
#include "host/cli/client.h"

namespace hansa::backup {
namespace {

constexpr io::Duration hold_probe_interval = std::chrono::milliseconds(100);
// The interval grows, because the command never reads the probes, and the server would end the hold a day after they
// have filled the client's buffer of 128 KiB. With this step that takes three months instead of four hours.
constexpr io::Duration hold_probe_step = std::chrono::milliseconds(1);

// A body that never ends, and keeps the blobs from garbage collection until its client leaves. It consists of newlines,
// because the server notices a closed connection only when it writes.
class HoldingBody final : public io::ByteSource {
 public:
  explicit HoldingBody(std::unique_ptr<jobs::TaskLeader> hold) : hold_(std::move(hold)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    HANSA_CO_RETURN_IF_ERROR(co_await io::sleep_for(interval_));
    interval_ += hold_probe_step;
    out.front() = std::byte{'\n'};
    co_return std::size_t{1};
  }

 private:
  const std::unique_ptr<jobs::TaskLeader> hold_;
  io::Duration interval_ = hold_probe_interval;
};

Result<http::Response> stream_response(Result<Stream> opened) {
  HANSA_TRY(Stream stream, std::move(opened));
  http::Response response;
  response.headers.add("Content-Type", "application/octet-stream");
  response.body = http::StreamBody{.source = std::move(stream), .length = std::nullopt};
  response.transfer.priority = http::Priority::background;
  return response;
}

api::Reply<http::Response> serve_hold(ServedSource served, api::AdminCall& /*call*/) {
  HANSA_CO_TRY(auto hold, co_await hold_blobs(served.node, served.random));
  co_return stream_response(Stream(std::make_shared<HoldingBody>(std::move(hold))));
}

api::Reply<http::Response> serve_snapshot(ServedSource served, api::AdminCall& call, requests::BackupSnapshot request) {
  // The socket logs no other query. This one is logged, because it hands out all secrets.
  call.services.log.info("received an admin command",
                         {{"method", "GET"}, {"path", operations::read_backup_snapshot.path}});
  Source& source = request.from_view ? served.view_source : served.source;
  co_return stream_response(co_await source.open_snapshot());
}

api::Reply<http::Response> serve_blob(ServedSource served, api::AdminCall& /*call*/, BlobEntry blob) {
  co_return stream_response(co_await served.source.open_blob(std::move(blob)));
}

api::Reply<answers::StoredBlobSize> serve_blob_size(ServedSource served, api::AdminCall& /*call*/, BlobEntry blob) {
  HANSA_CO_TRY(const std::uint64_t size, co_await served.source.stored_size(std::move(blob)));
  co_return answers::StoredBlobSize{.size = size};
}

api::Reply<api::Nothing> serve_complete(ServedSource served, api::AdminCall& /*call*/,
                                        requests::CompleteBackup request) {
  LastBackup backup;
  backup.created_ms = static_cast<std::int64_t>(request.created_ms);
  backup.generation = request.generation;
  HANSA_CO_RETURN_IF_ERROR(co_await served.source.note_complete(std::move(backup)));
  co_return api::Nothing{};
}

// Gives the failure of a request the code that Source promises: `disconnected` only if the server is gone. That takes
// another request, because a running server also closes the connection if it finds damage in the middle of a blob.
io::Task<Error> source_error(cli::Client& client, Error error) {
  if (error.code == ErrorCode::cancelled) co_return error;
  const auto running = co_await client.open(cli::request_for(operations::check_started));
  if (!running) co_return make_error(ErrorCode::disconnected, "lost the connection to the server: " + error.message);
  if (error.code != ErrorCode::disconnected) co_return error;
  co_return make_error(ErrorCode::unavailable, "the server could not read it to the end; see the server's log");
}

// A server that waits for a quorum serves no view, but has locked it.
Result<Stream> with_advice_if_starting(Result<Stream> answer) {
  if (answer || !cli::is_starting(answer.error())) return answer;
  Error error = std::move(answer).error();
  error.message += "; if a quorum will not return, stop this server, and use `hansa backup --from-view`";
  return error;
}

class ServerStream final : public io::ByteSource {
 public:
  // `hold` is null, or a response that stays open as long as this stream.
  ServerStream(cli::Client& client, Stream body, Stream hold)
      : client_(client), body_(std::move(body)), hold_(std::move(hold)) {}

  io::Task<Result<std::size_t>> read(Bytes out) override {
    const auto got = co_await body_->read(out);
    if (!got) co_return co_await source_error(client_, got.error());
    co_return got;
  }

 private:
  cli::Client& client_;
  const Stream body_;
  const Stream hold_;
};

class ServerSource final : public Source {
 public:
  ServerSource(std::unique_ptr<cli::Client> client, catalog::Freshness freshness)
      : client_(std::move(client)), freshness_(freshness) {}

  // The hold is a request of its own, because the server closes the snapshot once it has sent the last entry, and the
  // command has then still to copy blobs.
  io::Task<Result<Stream>> open_snapshot() override {
    if (freshness_ == catalog::Freshness::local) {
      cli::Request request = cli::request_for(operations::read_backup_snapshot, {.from_view = true});
      HANSA_CO_TRY(Stream body, with_advice_if_starting(co_await client_->open(std::move(request))));
      co_return Stream(std::make_shared<ServerStream>(*client_, std::move(body), nullptr));
    }
    HANSA_CO_TRY(Stream hold,
                 with_advice_if_starting(co_await client_->open(cli::request_for(operations::hold_blobs))));
    co_return co_await open(cli::request_for(operations::read_backup_snapshot), std::move(hold));
  }

  io::Task<Result<Stream>> open_blob(BlobEntry blob) override {
    return open(cli::request_for(operations::read_backup_blob, blob));
  }

  io::Task<Result<std::uint64_t>> stored_size(BlobEntry blob) override {
    HANSA_CO_TRY(Stream answer, co_await open(cli::request_for(operations::read_backup_blob_size, blob)));
    HANSA_CO_TRY(const std::string text, co_await io::read_to_end(std::move(answer), max_entry_line));
    co_return read_answer<answers::StoredBlobSize>(parse_json(text)).size;
  }

  io::Task<Result<void>> note_complete(LastBackup backup) override {
    const requests::CompleteBackup complete{static_cast<std::uint64_t>(backup.created_ms), backup.generation};
    HANSA_CO_RETURN_IF_ERROR(co_await open(cli::request_for(operations::record_backup, complete)));
    co_return {};
  }

 private:
  io::Task<Result<Stream>> open(cli::Request request, Stream hold = nullptr) {
    auto body = co_await client_->open(std::move(request));
    if (!body) co_return co_await source_error(*client_, body.error());
    co_return Stream(std::make_shared<ServerStream>(*client_, *std::move(body), std::move(hold)));
  }

  const std::unique_ptr<cli::Client> client_;
  const catalog::Freshness freshness_;
};

}  // namespace

void add_source_routes(std::vector<api::Route>& routes, ServedSource served) {
  routes.push_back(api::serve(operations::hold_blobs, std::bind_front(serve_hold, served)));
  routes.push_back(api::serve(operations::read_backup_snapshot, std::bind_front(serve_snapshot, served)));
  routes.push_back(api::serve(operations::read_backup_blob, std::bind_front(serve_blob, served)));
  routes.push_back(api::serve(operations::read_backup_blob_size, std::bind_front(serve_blob_size, served)));
  routes.push_back(api::serve(operations::record_backup, std::bind_front(serve_complete, served)));
}

Result<std::unique_ptr<Source>> connect_to_source(const std::string& directory, io::asio::EventLoops& loops,
                                                  catalog::Freshness freshness) {
  HANSA_TRY(auto client, cli::Client::on_socket(directory, &loops));
  return std::make_unique<ServerSource>(std::move(client), freshness);
}

}  // namespace hansa::backup
