openapi: 3.0.3
info:
  title: Hypervigil
  version: "1"
  description: >-
    The API of the receiver and of hypervigil serve. docs/guides/security.md says who may send which request.
    Requests with unknown members are refused. Answers have more members than are listed here, and later releases may add others.
    Of several receivers, one that does not lead answers 503 and names the leader.
servers:
  - url: http://127.0.0.1:9878
paths:
  /api/v1/overview:
    get:
      summary: What the first page of the console shows.
      responses:
        "200":
          description: The overview.
          content:
            application/json:
              schema:
                type: object
                properties:
                  at: {type: string, format: date-time}
                  headline:
                    type: object
                    properties: {state: {type: string}, needs_operator: {type: boolean}, title: {type: string}, text: {type: string}}
                  causes: {type: array, items: {type: object}, description: The open faults.}
                  healed: {type: array, items: {type: object}, description: The faults that ended in the last 24 h.}
                  changes: {type: array, items: {type: object}, description: What discovery has found.}
                  pauses: {type: array, items: {type: object}}
                  hypervigil:
                    type: object
                    description: The state of Hypervigil itself, and of automatic recovery.
                    properties:
                      channels:
                        type: array
                        description: The ways to people, and the heartbeat service. A time is missing if it has not happened.
                        items:
                          type: object
                          properties:
                            name: {type: string}
                            field: {type: string, description: Where it is configured.}
                            pages: {type: boolean, description: It gets the pages.}
                            checked: {type: string, format: date-time}
                            delivered: {type: string, format: date-time}
                            failing_since: {type: string, format: date-time}
                            answer: {type: string}
                            remedy: {type: string}
                            waiting: {type: integer, description: The messages that it has not accepted yet.}
                      channel_faults:
                        type: array
                        description: What fails among the channels, the most urgent first.
                        items:
                          type: object
                          properties:
                            channels: {type: array, items: {type: string}, description: The names of those with this answer.}
                            since: {type: string, format: date-time}
                            answer: {type: string}
                            remedy: {type: string}
                            pages: {type: boolean}
                            needs_operator: {type: boolean}
                            in_headline: {type: boolean, description: The headline has the answer and the remedy.}
                      unreached_since: {type: string, format: date-time, description: Since when pages reach nobody.}
                  vms: {$ref: "#/components/schemas/Count"}
                  sql_servers: {$ref: "#/components/schemas/Count"}
                  services: {$ref: "#/components/schemas/Count"}
                  clusters: {type: array, items: {type: object}, description: "With their nodes, VMs and availability groups; the worst first."}
                  alerts: {type: object, description: The firing alerts.}
  /api/v1/incidents:
    get:
      summary: List the incidents, newest first, without their readings.
      responses:
        "200":
          description: The incidents.
          content:
            application/json:
              schema: {type: object, properties: {incidents: {type: array, items: {$ref: "#/components/schemas/Incident"}}}}
  /api/v1/incidents/{id}:
    parameters: [{$ref: "#/components/parameters/id"}]
    get:
      summary: One incident, with its safety checks, readings, commands and timeline.
      responses:
        "200": {description: The incident., content: {application/json: {schema: {$ref: "#/components/schemas/Incident"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/incidents/{id}/evidence:
    parameters: [{$ref: "#/components/parameters/id"}]
    get:
      summary: The diagnostics that were saved before each action.
      responses:
        "200":
          description: One entry for each action.
          content: {application/json: {schema: {type: object, properties: {evidence: {type: array, items: {type: object}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/incidents/{id}/ack:
    parameters: [{$ref: "#/components/parameters/id"}]
    post:
      summary: Acknowledge an incident. Without note, this also allows recovery again after a failed action.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [by]
              properties:
                by: {type: string, description: Your name.}
                note: {type: boolean, description: Only show who works on the incident.}
                text: {type: string, description: For your colleagues.}
      responses:
        "204": {description: Acknowledged.}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/incidents/{id}/approve:
    parameters: [{$ref: "#/components/parameters/id"}]
    post:
      summary: Approve a proposed plan once.
      security: [{approver: []}]
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [plan], properties: {plan: {type: string, description: The hash of the plan.}}}
      responses:
        "200": {description: What became of the approval., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/incidents/{id}/reject:
    parameters: [{$ref: "#/components/parameters/id"}]
    post:
      summary: Reject a proposed plan.
      security: [{approver: []}]
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [reason], properties: {plan: {type: string}, reason: {type: string}}}
      responses:
        "200": {$ref: "#/components/responses/Changed"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/incidents/{id}/takeover:
    parameters: [{$ref: "#/components/parameters/id"}]
    post:
      summary: Take over an incident. Hypervigil sends no further command in it.
      security: [{approver: []}]
      requestBody:
        content: {application/json: {schema: {type: object, required: [reason], properties: {reason: {type: string}}}}}
      responses:
        "200": {$ref: "#/components/responses/Changed"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/incidents/{id}/handback:
    parameters: [{$ref: "#/components/parameters/id"}]
    post:
      summary: End a takeover.
      security: [{approver: []}]
      responses:
        "200": {$ref: "#/components/responses/Changed"}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/vms/{cluster}/{vm}/actions:
    parameters:
      - {name: cluster, in: path, required: true, schema: {type: string}}
      - {name: vm, in: path, required: true, schema: {type: string}}
    get:
      summary: List the actions by hand, with what each would interrupt.
      parameters: [{name: to, in: query, schema: {type: string}, description: The node for a live migration.}]
      responses:
        "200":
          description: The actions.
          content: {application/json: {schema: {type: object, properties: {actions: {type: array, items: {type: object}}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Start an action by hand.
      security: [{approver: []}]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [action, reason]
              properties:
                action: {type: string, enum: [restart_service, shutdown_restart, reset_vm, live_migrate]}
                sql_instance: {type: string}
                service: {type: string}
                to: {type: string, description: The node for a live migration. By default the best one.}
                reason: {type: string}
                confirm: {type: array, items: {type: string}, description: The keys of what the action interrupts.}
      responses:
        "202":
          description: Its incident is open.
          content: {application/json: {schema: {type: object, properties: {incident: {type: string}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/rescues:
    get:
      summary: Whether each VM could be recovered now. The answer has about 25 kB for each VM.
      parameters:
        - {name: vm, in: query, schema: {type: string}, description: "NAME or CLUSTER/NAME: only this VM, with its summary."}
        - {name: cluster, in: query, schema: {type: string}}
        - {name: ready, in: query, schema: {type: boolean}, description: "false: only VMs with an action that could not start, or not checked yet."}
        - {name: short, in: query, schema: {type: boolean}, description: "true: no verdicts, about 1.5 kB a VM. decisive still says what blocks."}
      responses:
        "200":
          description: The readiness of the VMs.
          content: {application/json: {schema: {type: object, properties: {rescues: {type: array, items: {type: object}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/report:
    get:
      summary: The report about one month, with availability, events, outages and advice. See docs/guides/report.md.
      parameters:
        - {name: month, in: query, schema: {type: string}, description: "Such as 2026-11. Default: the present month."}
        - {name: format, in: query, schema: {type: string, enum: [json, html, csv], default: json}}
        - {name: table, in: query, schema: {type: string, enum: [availability, events, outages, advice], default: availability}, description: For csv.}
        - {name: separator, in: query, schema: {type: string, enum: [comma, semicolon, tab], default: comma}, description: For csv.}
        - {name: decimal, in: query, schema: {type: string, enum: [point, comma]}, description: "For csv. Default: comma with a semicolon, otherwise point."}
      responses:
        "200":
          description: The report.
          content:
            application/json:
              schema:
                type: object
                properties:
                  month: {type: string}
                  simulated: {type: boolean}
                  target_percent: {type: number}
                  availability: {type: array, items: {type: object}}
                  events: {type: array, items: {type: object}, description: "What happened, each with what it took down."}
                  outages: {type: array, items: {type: object}}
                  advice: {type: array, items: {type: object}}
                  config: {type: string, description: The lines for hypervigil.yml that follow from the advice.}
            text/html: {}
            text/csv: {}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/pauses:
    get:
      summary: List the pauses.
      responses:
        "200":
          description: The pauses.
          content: {application/json: {schema: {type: object, properties: {pauses: {type: array, items: {$ref: "#/components/schemas/Pause"}}}}}}
    post:
      summary: Pause automatic recovery.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [owner, reason]
              properties:
                cluster: {type: string}
                vm: {type: string, description: Needs cluster.}
                rung: {type: string}
                owner: {type: string}
                reason: {type: string}
                expires_in: {type: string, default: 4h}
      responses:
        "201": {description: The pause., content: {application/json: {schema: {$ref: "#/components/schemas/Pause"}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/pauses/{id}:
    parameters: [{$ref: "#/components/parameters/id"}]
    delete:
      summary: End a pause.
      security: [{approver: []}, {}]
      responses:
        "204": {description: Ended.}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/maintenance:
    get:
      summary: List the running, planned and ended maintenances.
      responses:
        "200":
          description: The maintenances. muting_error is set if an Alertmanager lacks their silences.
          content:
            application/json:
              schema:
                type: object
                properties:
                  running: {type: array, items: {type: object}}
                  planned: {type: array, items: {type: object}}
                  ended: {type: array, items: {type: object}}
                  muting_error: {type: string}
    post:
      summary: Start the maintenance of a cluster, a node or VMs, for 1m to 24h.
      security: [{approver: []}]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [reason]
              properties:
                cluster: {type: string}
                node: {type: string}
                vms: {type: array, items: {type: string}}
                reason: {type: string}
                expires_in: {type: string}
      responses:
        "201": {description: "The maintenance. If it has muting_error, pages may not be muted.", content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/maintenance/{id}:
    parameters: [{$ref: "#/components/parameters/id"}]
    delete:
      summary: End a maintenance. Its outcome follows in the list.
      security: [{approver: []}]
      responses:
        "200": {description: "The maintenance. If it has muting_error, pages may stay muted.", content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/silences:
    get:
      summary: List the silences that were set through Hypervigil.
      responses:
        "200":
          description: The silences.
          content: {application/json: {schema: {type: object, properties: {silences: {type: array, items: {type: object}}}}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Silence an alert, or all alerts about one thing.
      description: An alert must match each member. The case of a name does not matter. The answer is 400 if the silence can match nothing.
      security: [{approver: []}]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [reason]
              properties:
                alert: {type: string}
                cluster: {type: string}
                vm: {type: string}
                node: {type: string}
                sql_instance: {type: string}
                service: {type: string}
                ag: {type: string, description: An availability group.}
                volume: {type: string, description: "Its path, or the name of a shared volume."}
                database: {type: string}
                agent_job: {type: string}
                without: {type: array, items: {type: string}, description: "Members that an alert must not have, such as vm."}
                labels: {type: object, description: "Further labels that the alert's summary shows, each with its value."}
                reason: {type: string}
                expires_in: {type: string}
      responses:
        "201":
          description: The silence, with its id and with each name as the alerts have it.
          content:
            application/json:
              schema:
                type: object
                properties:
                  id: {type: string}
                  firing: {type: integer, description: How many alerts it mutes at once. Absent if Alertmanager has not answered.}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/silences/{id}:
    parameters: [{$ref: "#/components/parameters/id"}]
    delete:
      summary: End a silence.
      security: [{approver: []}]
      responses:
        "204": {description: Ended.}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/credentials/{name}/retry:
    parameters: [{name: name, in: path, required: true, schema: {type: string}}]
    post:
      summary: Try a rejected password once, with the next login. The answer is 409 if that could lock the account.
      security: [{approver: []}]
      responses:
        "204": {description: The try is allowed.}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/profile:
    post:
      summary: Take a profile of the process.
      security: [{approver: []}]
      parameters:
        - {name: kind, in: query, required: true, schema: {type: string, enum: [heap, goroutine, cpu]}}
        - {name: seconds, in: query, schema: {type: integer, minimum: 1, maximum: 300, default: 20}, description: Only for cpu.}
      responses:
        "200": {description: A file for go tool pprof., content: {application/octet-stream: {}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/preflight:
    get:
      summary: The last result of the setup checks.
      responses:
        "200": {description: The result., content: {application/json: {schema: {type: object}}}}
    post:
      summary: Repeat the setup checks.
      responses:
        "202": {description: They have begun., content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/audit:
    get:
      summary: The audit log.
      responses:
        "200": {description: One entry a line., content: {application/x-ndjson: {}}}
  /api/v1/replay:
    get:
      summary: The recording for hypervigil replay.
      parameters:
        - {name: since, in: query, schema: {type: string, format: date-time}}
        - {name: events, in: query, schema: {type: string, enum: [all]}, description: "Without it, in a form that earlier releases can read."}
      responses:
        "200": {description: One step a line., content: {application/x-ndjson: {}}}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/leader:
    get:
      summary: Which receiver leads.
      responses:
        "200":
          description: The leader.
          content:
            application/json:
              schema:
                type: object
                properties:
                  name: {type: string}
                  url: {type: string}
                  since: {type: string, format: date-time}
                  here: {type: boolean, description: It is the receiver that answers.}
                  alone: {type: boolean, description: There is no other one.}
        default: {$ref: "#/components/responses/Error"}
  /api/v1/leader/hand-over:
    post:
      summary: Let another receiver lead.
      security: [{approver: []}]
      responses:
        "204": {description: Handed over.}
        default: {$ref: "#/components/responses/Error"}
  /-/healthy:
    get:
      summary: Whether the program runs.
      responses:
        "200": {description: It runs.}
  /-/ready:
    get:
      summary: Whether the receiver can decide.
      responses:
        "200": {description: It can.}
        "503": {description: "The text says what is missing, or who leads."}
  /-/reload:
    post: &reload
      summary: Read hypervigil.yml again.
      responses:
        "200":
          description: >-
            Reloaded. Further lines name what the new configuration does not reach yet. A request that accepts
            application/vnd.hypervigil.reload+json gets JSON with file, changes, notes and warnings, or with refused.
        default: {$ref: "#/components/responses/Error"}
    put: *reload
  /metrics:
    get:
      summary: The receiver's metrics.
      responses:
        "200": {description: Prometheus' text format.}
components:
  securitySchemes:
    approver:
      type: apiKey
      in: header
      name: X-Hypervigil-Approval
      description: The token of one of receiver.approvers. Their client certificate or user works as well.
  parameters:
    id: {name: id, in: path, required: true, schema: {type: string}}
  responses:
    Error:
      description: What is wrong.
      content: {application/json: {schema: {type: object, properties: {error: {type: string}}}}}
    Changed:
      description: The incident afterwards.
      content: {application/json: {schema: {type: object, properties: {incident: {type: string}, summary: {type: string}}}}}
  schemas:
    Count:
      type: object
      properties:
        total: {type: integer}
        states: {type: object, additionalProperties: {type: integer}}
    Incident:
      type: object
      properties:
        id: {type: string}
        cluster: {type: string}
        vm: {type: string}
        sql_instance: {type: string}
        fault: {type: string}
        state: {type: string}
        summary: {type: string}
        opened_at: {type: string, format: date-time}
        closed_at: {type: string, format: date-time}
        verdicts: {type: array, items: {type: object}, description: The results of the safety checks.}
        actions: {type: array, items: {type: object}, description: The commands.}
        timeline: {type: array, items: {type: object}}
    Pause:
      type: object
      properties:
        id: {type: string}
        cluster: {type: string}
        vm: {type: string}
        rung: {type: string}
        owner: {type: string}
        reason: {type: string}
        since: {type: string, format: date-time}
        expires: {type: string, format: date-time}
