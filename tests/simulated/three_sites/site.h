// Site is a server with all extensions on a simulated machine. It is assembled as in app/application.cc, and is used
// only through its routes, apart from backups, exports, imports, collections and the checks.
#pragma once

#include <memory>
#include <optional>
#include <stdexcept>
#include <string>

#include "base/io/http_client.h"
#include "base/json.h"
#include "base/strings.h"
#include "extensions/sites/unsent_export.h"
#include "host/config/config.h"
#include "host/node/node.h"
#include "host/server/extension.h"
#include "sim/ports/clock.h"
#include "sim/ports/disk.h"
#include "tests/simulated/three_sites/exported_images.h"
#include "tests/simulated/three_sites/machine_log.h"

namespace hansa::three_sites {

// Ends a seed. The message begins with the name of the check.
struct Violation : std::runtime_error {
  using std::runtime_error::runtime_error;
};

struct Request {
  std::string method;
  std::string target;  // The path and the query.
  std::string body = {};
  io::HttpHeaders headers = {};
  bool is_local = false;  // It arrives at the admin socket.
};

struct Reply {
  int status = 0;
  io::HttpHeaders headers;
  std::string body;

  bool ok() const { return status / 100 == 2; }
  Json json() const { return parse_json(body); }
  Json lines(const char* kind) const;  // Returns the values of a long operation's lines of one kind.
};

class Site {
 public:
  using MakeClient = std::function<std::unique_ptr<io::HttpClient>()>;
  // Starts an empty site. `config` is the text of its configuration.
  Site(sim::World& world, std::string name, const std::string& config, MakeClient make_client, bool trace);
  ~Site();

  const std::string& name() const { return name_; }
  bool is_running() const { return server_ != nullptr; }
  const std::vector<std::string>& warnings() const { return log_.warnings(); }
  // Answers on this site's executor. Fails with ErrorCode::unavailable while the site is stopped.
  io::Task<Result<Reply>> receive(Request request);

  void begin(Request request);  // Does not wait for the answer.
  // These two let another listener serve the site. It must end its requests before power_off().
  io::Executor& executor() { return executor_; }
  http::Handler handler() const;

  // These run the world until they have finished, and throw a Violation if they fail.
  Reply call(Request request);
  bool is_collecting();
  void collect();
  void back_up();  // Also copies the disk.
  ExportedImages export_unsent(std::vector<sites::Difference> differences);
  std::vector<std::string> import_images(ExportedImages& images);  // Returns the problems.
  void power_off();
  // REQUIRES for these: the site is stopped.
  void set_config(const std::string& config);
  void replace_disk();
  void roll_back_disk();
  void restore_backup();
  void start();

  // These read the view. `prefix` is that of the repositories.
  catalog::Catalog& catalog();
  sites::Pairing pairing();
  Facts images(const std::string& prefix = "");
  Facts access();
  bool take_change();  // Returns true if the site has started or committed anything since the last call.
  void pause(io::Duration duration) { executor_.pause(duration); }
  void shift_clock(io::Duration by) { clock_.jump_wall(by); }

 private:
  class Server;
  struct Backups;

  template <class T>
  T run(io::Task<Result<T>> task);
  std::unique_ptr<node::Node> start_node(bool restoring);

  sim::World& world_;
  const std::string name_;
  config::Config config_;
  sim::SimExecutor executor_{world_, name_};
  sim::SimClock clock_{world_, name_};
  sim::SimDisk disk_{world_, name_};
  sim::SimRandom random_{world_.random(name_ + "/random")};
  MachineLog log_;
  io::asio::EventLoops loops_;
  const server::SystemPorts ports_{disk_, clock_, random_, loops_, log_};
  std::unique_ptr<Backups> backups_;
  std::optional<meta::Revision> seen_revision_;
  std::unique_ptr<Server> server_;  // Null while the site is stopped.
};

}  // namespace hansa::three_sites
