"""A fake OpenStack Heat API on the loopback interface. Holds at most one stack.

Prints its port, and then one line for each request that changes the stack.
"""
import json
from http.server import BaseHTTPRequestHandler, HTTPServer

stack = {}


class FakeHeat(BaseHTTPRequestHandler):
    def answer(self, status, body):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Location", f"/stacks/{stack.get('stack_name')}/1")
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        if not stack:
            return self.answer(404, {"error": {"message": "not found"}})
        event = {
            "id": "1",
            "event_time": "2020-01-01T00:00:00Z",
            "resource_name": stack["stack_name"],
            "physical_resource_id": stack["id"],
            "resource_status": stack["stack_status"],
            "resource_status_reason": "",
            "links": [{"rel": rel, "href": f"/stacks/{stack['stack_name']}/1"} for rel in ["stack", "root_stack"]],
        }
        machines = {name: {"address": "198.18.7.7", "connect": "127.0.0.1"} for name in stack["machines"]}
        output = {"output_key": "machines", "output_value": machines}
        self.answer(200, {"stack": stack, "events": [event], "output": output})

    def change(self, status):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        print(self.command, len(body["files"]), "seeds", flush=True)
        stack.setdefault("stack_name", body.get("stack_name"))
        stack.update(
            id="1",
            stack_status=status,
            description=body["template"]["description"],
            machines=list(body["template"]["outputs"]["machines"]["value"]),
        )
        self.answer(201, {"stack": stack})

    def do_POST(self):
        self.change("CREATE_COMPLETE")

    def do_PUT(self):
        self.change("UPDATE_COMPLETE")

    def do_DELETE(self):
        print(self.command, flush=True)
        stack.clear()
        self.answer(200, {})

    def log_message(self, *arguments):
        pass


server = HTTPServer(("127.0.0.1", 0), FakeHeat)
print(server.server_port, flush=True)
server.serve_forever()
