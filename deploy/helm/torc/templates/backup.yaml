{{- if (.Values.backup).enabled }}
{{- $name := include "torc.name" . }}
{{- $backup := .Values.backup }}
{{- if and .Values.auth.usersSecret (not $backup.existingSecret) }}
{{- fail "with auth.usersSecret, set backup.existingSecret to the login of a user who may export" }}
{{- end }}
apiVersion: batch/v1
kind: CronJob
metadata:
  # At most 52 characters.
  name: {{ $name | trunc 45 | trimSuffix "-" }}-backup
  {{- include "torc.metadata" . | nindent 2 }}
spec:
  schedule: {{ $backup.schedule | default "0 3 * * *" | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A backup that hangs would keep the next one from starting.
      activeDeadlineSeconds: 43200
      template:
        metadata:
          labels:
            {{- include "torc.backupSelector" . | nindent 12 }}
          annotations: {{ toJson .Values.podAnnotations }}
        spec:
          {{- include "torc.pod" . | nindent 10 }}
          automountServiceAccountToken: false
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "torc.container" . | nindent 14 }}
              # Only the user 10001 may enter the image's working directory, and find fails in one that it cannot enter.
              workingDir: /backups
              env:
                - name: JOIN
                  valueFrom:
                    configMapKeyRef: {name: {{ $name }}, key: join}
                {{- with $backup.existingSecret }}
                - name: USERNAME
                  valueFrom:
                    secretKeyRef: {name: {{ quote . }}, key: username}
                {{- end }}
              command:
                - /usr/lib/torc/torc-backup
                - /backups
                - {{ $backup.keep | default 7 | int | quote }}
                - --server=$(JOIN)
                {{- if $backup.existingSecret }}
                - --user=$(USERNAME)
                {{- end }}
                - --password-file=/etc/torc/secrets/password
                {{- if .Values.tls.existingSecret }}
                - --tls-ca=/etc/torc/secrets/ca.crt
                {{- if eq .Values.tls.clients "required" }}
                - --tls-cert=/etc/torc/secrets/tls.crt
                - --tls-key=/etc/torc/secrets/tls.key
                {{- end }}
                {{- end }}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
                limits: {memory: 128Mi}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: secrets, mountPath: /etc/torc/secrets, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim:
                claimName: {{ required "set backup.existingClaim to a PersistentVolumeClaim" $backup.existingClaim | quote }}
            - name: secrets
              projected:
                defaultMode: 0440
                sources:
                  - secret:
                      name: {{ $backup.existingSecret | default (include "torc.secret" .) | quote }}
                      items:
                        - {key: password, path: password}
                  {{- with .Values.tls.existingSecret }}
                  - secret:
                      name: {{ quote . }}
                      items:
                        - {key: ca.crt, path: ca.crt}
                        {{- if eq $.Values.tls.clients "required" }}
                        - {key: tls.crt, path: tls.crt}
                        - {key: tls.key, path: tls.key}
                        {{- end }}
                  {{- end }}
{{- end }}
