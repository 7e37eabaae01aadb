// A library. The test installs it in node_modules.
exports.connect = function connect(depth = 30) {
  if (depth === 0) throw new RangeError("the gateway is down");
  connect(depth - 1);
};
