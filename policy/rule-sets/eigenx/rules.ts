/**
 * Generated from `rules.rego` by test/tools/rule-sets/build.ts: do not edit. As a module, the
 * minified rules need no file access in bundles and browsers.
 * @module
 */

export const EIGENX_RULES_SHA256 =
  'e440cf53c84cd2fa41af4992357c2859c6762f67a644cb2e3c9899b73e89f2e7'

export const EIGENX_RULES: string = String.raw`package agent_policy
import future.keywords
default AddARPNeighborsRequest:=false
default AddSwapPathRequest:=false
default AddSwapRequest:=false
default AllowRequestsFailingPolicy:=false
default CloseStdinRequest:=false
default CopyFileRequest:=false
default CreateContainerRequest:=false
default CreateSandboxRequest:=false
default DestroySandboxRequest:=true
default ExecProcessRequest:=false
default GetDiagnosticDataRequest:=false
default GetIPTablesRequest:=false
default GetMetricsRequest:=false
default GetOOMEventRequest:=true
default GetVolumeStatsRequest:=false
default GuestDetailsRequest:=true
default ListInterfacesRequest:=false
default ListRoutesRequest:=false
default MemAgentCompactConfig:=false
default MemAgentMemcgConfig:=false
default MemHotplugByProbeRequest:=false
default OnlineCPUMemRequest:=true
default PauseContainerRequest:=false
default PullImageRequest:=false
default ReadStreamRequest:=false
default RemoveContainerRequest:=false
default RemoveStaleVirtiofsShareMountsRequest:=true
default ReseedRandomDevRequest:=false
default ResizeVolumeRequest:=false
default ResumeContainerRequest:=false
default SetGuestDateTimeRequest:=false
default SetIPTablesRequest:=false
default SetPolicyRequest:=false
default SignalProcessRequest:=false
default StartContainerRequest:=false
default StartTracingRequest:=false
default StatsContainerRequest:=true
default StopTracingRequest:=false
default TtyWinResizeRequest:=false
default UpdateContainerRequest:=false
default UpdateEphemeralMountsRequest:=false
default UpdateInterfaceRequest:=false
default UpdateRoutesRequest:=false
default VolumeStatsRequest:=false
default WaitProcessRequest:=true
default WriteStreamRequest:=false
ReadStreamRequest if policy_data.request_defaults.ReadStreamRequest==true
SignalProcessRequest if xl
SignalProcessRequest:=false if{not xl
print("the release admits no signal",input.signal)}
xl if input.signal in{2,3,9,15,28}
UpdateContainerRequest:=false if print("the release admits no in-place resize")
x(a)if a==null
x(a)if a==[]
x(a)if a=={}
x(a)if a==""
k(a,b)if x(object.get(a,b,null))
o(a):=object.get(input.OCI.Annotations,a,"")
O:="io.katacontainers.pkg.oci.container_type"
xm:="io.kubernetes.cri.container-type"
P:="io.kubernetes.cri-o.ContainerType"
s:={"type":xm,"name":"io.kubernetes.cri.container-name","image":"io.kubernetes.cri.image-name"}if not D
s:={"type":P,"name":"io.kubernetes.container.name","image":"io.kubernetes.cri-o.ImageName"}if D
D if o(P)!=""
l:=input.OCI.Process if input.OCI
l:=input.process if not input.OCI
m:={a:b|some a,b in data.pstate}
p(a,b):={"op":"add","path":concat("/",["/pstate",a]),"value":b}
CreateSandboxRequest:={"allowed":true,"ops":[p("sandbox",true)]}if{m=={}
k(input,"guest_hook_path")
k(input,"kernel_modules")
object.get(input,"sandbox_pidns",false)==false
every a in object.get(input,"storages",[]){xV(a)}}
xV(a)if{a.driver=="ephemeral"
a.source=="shm"
a.fstype=="tmpfs"
a.mount_point=="/run/kata-containers/sandbox/shm"
k(a,"driver_options")
xn(a.options)
E(a)}
xn(a)if{b:={c|some c in a;not regex.match("^size=[0-9]{1,20}k?$",c)}
b=={"nosuid","noexec","nodev","mode=1777"}}
CreateContainerRequest:={"allowed":true,"ops":array.concat([p(input.container_id,q)],array.concat(xW,xo))}if{count(Q)==0}
CreateContainerRequest:=false if{count(Q)>0
print(reason)}
Q:={a|some a in xX[y]}-i
default y:="container"
y:="sandbox"if o(s.type)=="sandbox"
xX:={"sandbox":array.concat(xp,["pause image","pause process"]),"container":array.concat(xp,["name","image","storages","command","working directory","user","groups","capabilities","privileges","read-only root","environment","boot values","required mounts","kernel paths","volumes",R,]),}
xp:=["id","streams","devices","namespaces","sysctls","hidden paths","annotations","mounts","rlimits","cgroup","order","pids"]
reason:=xq(Q)if input.OCI
reason:=xq(S)if input.process
reason:=concat(" ",["the release admits no such file:",input.path])if input.path
xq(a):=concat("",["container ",q," is not as released: ",concat(", ",sort(a|n))])
n contains concat(" ",["variable",F(a)])if{j
some a in r
not z(a)}
n contains concat(" ",["variable",a])if some a in xr
n contains concat(" ",["missing variable",F(a)])if{some a in T
not a in r}
n contains concat(" ",["repeated variable",a])if{b:=sort(xs)
some c,a in b
b[c+1]==a}
n contains concat(" ",["sysctl",a])if{some a,b in input.OCI.Linux.Sysctl
not U(a,b)}
n contains concat(" ",["missing mount",a])if{j
input.OCI
some a in xt}
n contains concat(" ",["mount",a.destination])if{some a in input.OCI.Mounts
not t(a)}
n contains concat(" ",["annotation",a])if{some a,_ in input.OCI.Annotations
not A(a)}
n contains concat(" ",["image",a.source])if{j
some a in input.storages
a.driver=="image_guest_pull"
not xu(a.source)}
q:="POD"if y=="sandbox"
q:=o(s.name)if y=="container"
q:=m[input.container_id]if not input.OCI
j:=a if{y=="container"
some a in policy_data.containers
a.name==q}
i contains"name"if j
i contains"id"if{regex.match("^[A-Za-z0-9]+$",input.container_id)
not input.container_id in{"image","sandbox","shared"}
not m[input.container_id]
input.OCI.Root.Path==xv}
R:="several images (see --allow-image-swap)"
i contains R if not G
i contains R if V
V if policy_data.image_swap==true
V if count({a.image_digest|some a in policy_data.containers})==1
xv:=concat("",["/run/kata-containers/",input.container_id,"/rootfs"])
i contains"streams"if{every a in ["stdin_port","stdout_port","stderr_port"]{object.get(input,a,0)in{0,null}}
object.get(l,"Terminal",false)==false}
i contains"devices"if{every a in ["shared_mounts","string_user"]{k(input,a)}
xw
every a in ["Solaris","Windows"]{k(input.OCI,a)}
xx(object.get(input.OCI,"Hooks",null))
every a in ["UIDMappings","GIDMappings","MountLabel","RootfsPropagation","IntelRdt","Seccomp"]{k(input.OCI.Linux,a)}
every a in ["Devices","BlockIO","Network"]{k(object.get(input.OCI.Linux,"Resources",{}),a)}}
xw if{not xy
k(input,"devices")
k(input.OCI.Linux,"Devices")}
xw if{xy
count(input.devices)==1
a:=input.devices[0]
a.container_path==xz
regex.match(xA[a.type_],a.id)
k(a,"options")
regex.match("^(/dev/[sv]d[a-z]{1,3})?$",object.get(a,"vm_path",""))
count(input.OCI.Linux.Devices)==1
input.OCI.Linux.Devices[0].Path==xz
input.OCI.Linux.Devices[0].Type=="b"}
xz:="/dev/eigenx-volume"
xy if{some a in j.mounts
a.kind=="persistent"}
i contains"rlimits"if{every a in object.get(l,"Rlimits",[]){a.Soft>={"RLIMIT_NOFILE":1024,"RLIMIT_NPROC":1024,"RLIMIT_MEMLOCK":65536}[a.Type]}}
i contains"pids"if not xY
xY if{a:=input.OCI.Linux.Resources.Pids.Limit
a>0
a<1024}
i contains"cgroup"if k(input.OCI.Linux,"CgroupsPath")
i contains"cgroup"if{a:=input.OCI.Linux.CgroupsPath
endswith(a,input.container_id)
regex.match("^((/k8s[.]io)?(/[A-Za-z0-9_-]+)*/(crio-)?|[A-Za-z0-9_-]+[.]slice:[a-z-]+:)$",trim_suffix(a,input.container_id))}
xx(a)if a==null
xx(a)if{every _,b in a{x(b)}}
i contains"namespaces"if{object.get(input,"sandbox_pidns",false)==false
a:=input.OCI.Linux.Namespaces
every b in a{xB(b)}
c:={b.Type|some b in a}
count(c)==count(a)
{"ipc","uts"}-c==set()
count(c&{"mount","mnt"})==1}
xB(a)if{a.Type in{"ipc","uts","mount","mnt","pid","cgroup"}
a.Path==""}
xB(a)if{a.Type=="network"
a.Path=="/run/netns/podns"}
i contains"sysctls"if{every a,b in object.get(input.OCI.Linux,"Sysctl",{}){U(a,b)}}
U(a,b)if xZ[a]==b
U(a,b)if{policy_data.sysctls[a]==b
regex.match("^(kernel[.](shm|msg|sem)|fs[.]mqueue[.]|net[.])[a-z0-9_./-]*$",a)
not contains(a,"route_localnet")}
xZ:={"net.ipv4.ip_unprivileged_port_start":"0","net.ipv4.ping_group_range":"0 2147483647",}
i contains"hidden paths"if{W&{"/proc/self","/proc/thread-self","/proc/sys"}==set()
a:=W|xC
every b in a{regex.match("^/(proc/[a-z_-]+|sys/[A-Za-z0-9_/-]+)$",b)}}
W:={a|some a in input.OCI.Linux.MaskedPaths}
xC:={a|some a in input.OCI.Linux.ReadonlyPaths}
i contains"kernel paths"if{{"/proc/bus","/proc/fs","/proc/irq","/proc/sys","/proc/sysrq-trigger"}-xC==set()
{"/proc/kcore","/proc/keys"}-W==set()}
i contains"annotations"if{every a,_ in input.OCI.Annotations{A(a)}}
A(a)if{startswith(a,"io.kubernetes.cri.")
not D}
A(a)if a in{O,"io.katacontainers.pkg.oci.bundle_path","io.kubernetes.container.terminationMessagePath","io.kubernetes.container.terminationMessagePolicy","nerdctl/network-namespace",}
A(a)if startswith(a,"io.katacontainers.config.")
A(a)if{D
not regex.match("^(cdi[.]k8s[.]io/|io[.]katacontainers[.]pkg[.]|io[.]kubernetes[.]cri[.])",a)}
i contains"mounts"if{every a in input.OCI.Mounts{t(a)}
count({a.destination|some a in input.OCI.Mounts})==count(input.OCI.Mounts)
count(X)<2
every b in X{not m[concat(".",["copies",b])]}}
i contains"pause image"if{o(O)=="pod_sandbox"
count(input.storages)==1
Y(input.storages[0])
input.storages[0].source=="pause"}
i contains"pause process"if{l.Args==["/pause"]
every a in object.get(l,"Env",[]){Z(a)}}
Z(a)if a=="PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
Z(a)if xa(a)
Z(a)if H("hostname",a)
i contains"command"if l.Args==xD(j.args)
i contains"working directory"if l.Cwd==j.cwd
i contains"privileges"if l.NoNewPrivileges==j.no_new_privileges
i contains"read-only root"if input.OCI.Root.Readonly==j.readonly_root
i contains"user"if{a:=l.User
a.UID==j.user.uid
a.GID==j.user.gid
k(a,"Username")
k(l,"SelinuxLabel")}
i contains"groups"if{every a in object.get(l.User,"AdditionalGids",[]){xb(a)}}
xb(_)if j.user.uid==0
xb(a)if a in j.user.additional_gids
i contains"capabilities"if{k(l.Capabilities,"Ambient")
k(l.Capabilities,"Inheritable")
every a in ["Bounding","Effective","Permitted"]{every b in object.get(l.Capabilities,a,[]){xE(b)}}}
xE(a)if a in j.capabilities
xE(a)if concat("",["CAP_",a])in j.capabilities
i contains"image"if{o(s.type)=="container"
o(O)=="pod_container"
a:=[b|some b in input.storages;b.driver=="image_guest_pull"]
count(a)==1
c:=Y(a[0])
c[s.image]==a[0].source
o(s.image)==a[0].source
xu(a[0].source)}
xu(a)if{a in{j.image,object.get(j,"qualified_image",j.image)}
[b,c]:=split(a,"@")
c==j.image_digest
not contains(I(b),":")}
xF(a)if{a.driver=="image_guest_pull"
a.fstype=="overlay"
a.mount_point==xv
k(a,"options")
E(a)}
G if{some a in input.storages
a.driver=="image_guest_pull"
a.driver_options==[]}
Y(a):=input.OCI.Annotations if{xF(a)
a.driver_options==[]}
Y(a):=b if{xF(a)
count(a.driver_options)==1
startswith(a.driver_options[0],"image_guest_pull=")
c:=json.unmarshal(substring(a.driver_options[0],count("image_guest_pull="),-1))
b:=c.metadata
every d in [xm,P]{object.get(b,d,"")==o(d)}}
I(a):=b[count(b)-1]if b:=split(a,"/")
r:=[a|some b,a in l.Env;not ya(b,a)]
ya(a,b)if{b in j.overridden_env
some c,d in l.Env
c>a
startswith(d,concat("",[F(b),"="]))}
F(a):=split(a,"=")[0]
xs:=[F(a)|some a in r]
i contains"environment"if{every a in T{a in r}
every a in r{z(a)}
count({b|some b in xs})==count(r)}
T:=xD(j.env)
z(a)if{a in T
not yb(a)}
z(a)if xa(a)
xa(a)if a=="TERM=xterm"
xa(a)if{startswith(a,"GOMAXPROCS=")
regex.match("^GOMAXPROCS=[0-9]{1,4}$",a)}
z(a)if{some b in j.open_env
startswith(a,concat("",[b,"="]))
regex.match("^[^=]+=[A-Za-z0-9.,:_/-]{0,253}$",a)
not startswith(a,concat("",[b,"=sealed."]))}
z(a)if{some b in policy_data.env_patterns
H(b,a)}
yb(a)if{not a in j.env
regex.match("^[^=]*=sealed[.]",a)}
H("hostname",a)if{startswith(a,"HOSTNAME=")
not startswith(a,"HOSTNAME=sealed.")
regex.match("^HOSTNAME=[A-Za-z0-9_.-]{0,253}$",a)}
H("service_links",a)if xG(a)
H("kubernetes_links",a)if{startswith(a,"KUBERNETES_")
xG(a)}
xG(a)if{some b,c in yc
contains(a,b)
regex.match(c,a)}
yc:={"_SERVICE_HOST=":"^[A-Z0-9][A-Z0-9_]*_SERVICE_HOST=[0-9a-f.:]{2,45}$","_SERVICE_PORT":"^[A-Z0-9][A-Z0-9_]*_SERVICE_PORT(_[A-Z0-9_]+)?=[0-9]{1,5}$","://":"^[A-Z0-9][A-Z0-9_]*_PORT(_[0-9]{1,5}_(TCP|UDP|SCTP))?=(tcp|udp|sctp)://[0-9a-f.:\\[\\]]{2,53}$","P_PROTO=":"^[A-Z0-9][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PROTO=(tcp|udp|sctp)$","P_PORT=":"^[A-Z0-9][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_PORT=[0-9]{1,5}$","P_ADDR=":"^[A-Z0-9][A-Z0-9_]*_PORT_[0-9]{1,5}_(TCP|UDP|SCTP)_ADDR=[0-9a-f.:]{2,45}$",}
yd:={"ip":"^([0-9]{1,3}([.][0-9]{1,3}){3}|([0-9a-f]{0,4}:){2,7}[0-9a-f]{0,4})$","label":"^[a-z0-9][a-z0-9-]{0,62}$","domain":"^[a-z0-9][a-z0-9-]*([.][a-z0-9][a-z0-9-]*)*$","number":"^[0-9]{1,20}$","ips":"^[0-9a-f]*[.:][0-9a-f.:]+(,[0-9a-f]*[.:][0-9a-f.:]+)?$","label_value":"^([A-Za-z0-9][A-Za-z0-9_.-]{0,62})?$",}
xr contains a if{some b in ["boot_values","env_shapes"]
some a,c in object.get(j,b,{})
not xH(a,c)}
xH(a,b)if regex.match(yd[b],xI(a))
ye:={concat("",["$(",a,")"]):b|some a,c in object.get(j,"boot_values",{})
xH(a,c)
b:=xI(a)}
xI(a):=b[0]if{c:=concat("",[a,"="])
b:=[trim_prefix(d,c)|some d in r;startswith(d,c)]}
i contains"boot values"if{j
count(xr)==0}
xD(a):=[strings.replace_n(ye,b)|some b in a]
ExecProcessRequest if count(S)==0
ExecProcessRequest:=false if{count(S)>0
print(reason)}
S:={"exec command","started","streams","working directory","user","groups","environment","boot values","rlimits"}-i
i contains"exec command"if{l.Args in j.exec
k(input,"string_user")
k(l,"Capabilities")}
i contains"started"if V
i contains"started"if xc
i contains"storages"if{every a in input.storages{xd(a)}
xe("volume")
xe("source")
xe("mount_point")}
xd(a)if a.driver=="image_guest_pull"
xd(a)if{xf(a)
some b in input.OCI.Mounts
b.source==a.mount_point}
xd(a)if{xJ(a)
some b in J
b.mount_point==a.mount_point}
xf(a)if{policy_data.shared_scratch==true
a.driver=="local"
a.source=="local"
a.fstype=="local"
regex.match("^/run/kata-containers/shared/containers/(passthrough/)?[a-z0-9]+/rootfs/local/[a-z0-9-]+$",a.mount_point)
k(a,"driver_options")
"mode=0777"in a.options
xK(a,"^(mode=0777|fsgid=[0-9]{1,10})$")
E(a)}
xf(a)if{a.driver=="ephemeral"
a.source=="tmpfs"
a.fstype=="tmpfs"
regex.match("^/run/kata-containers/sandbox/ephemeral/[a-z0-9-]+$",a.mount_point)
k(a,"driver_options")
xK(a,"^fsgid=[0-9]{1,10}$")
E(a)}
xK(a,b)if{every c in object.get(a,"options",[]){regex.match(b,c)}}
E(a)if{k(a,"fs_group")
object.get(a,"shared",false)==false}
xJ(a)if{a.shared==true
"encryption_key=ephemeral"in a.driver_options
every b in a.driver_options{b in{"encryption_key=ephemeral","create_filesystem"}}
a.fstype=="ext4"
k(a,"options")
c:=object.get(a,"fs_group",null)
xL(c)
regex.match("^/run/kata-containers/sandbox/storage/[A-Za-z0-9_=-]+$",a.mount_point)
regex.match(xA[a.driver],a.source)}
xL(a)if a==null
xL(a)if xb(a.group_id)
xA:={"scsi":"^(0|[1-9][0-9]{0,2}):(0|[1-9][0-9]{0,2})$","blk":"^[0-9a-f]{2}(/[0-9a-f]{2}){0,3}$",}
xM:=J|{a|some b,a in m;startswith(b,"disk.")}
J:={a|some b in input.storages
xJ(b)
some c in input.OCI.Mounts
c.source==b.mount_point
some d in j.mounts
d.destination==c.destination
a:={"volume":d.volume,"source":b.source,"mount_point":b.mount_point}}
xe(a)if count({b[a]|some b in xM})==count(xM)
xN:={[a.volume,b.source]|some a in j.mounts
some b in input.OCI.Mounts
a.destination==b.destination}
xO:=xN|{a|some b,a in m;startswith(b,"volume.")}
i contains"volumes"if count({a[0]|some a in xO})==count(xO)
xW:=array.concat(array.concat([p(concat(".",["disk",a.volume]),a)|some a in J],[p(concat(".",["volume",b[0]]),b)|some b in xN],),[p(concat(".",["copies",c]),true)|some c in X],)
t(a)if{[b,c,d]:=yf[a.destination]
a.type_ in b
a.source in b
xP(a)-d==c}
t(a)if{a.destination=="/dev/shm"
a.source=="/run/kata-containers/sandbox/shm"
a.type_=="bind"
a.options==["rbind"]}
t(a)if{a.destination=="/dev/shm"
a.source=="shm"
a.type_=="tmpfs"
xn(a.options)}
t(a)if{a.destination in{"/etc/hosts","/etc/hostname","/etc/resolv.conf","/dev/termination-log","/run/.containerenv"}
xg(a)
xQ(a,{"nosuid","noexec","nodev"})}
t(a)if{some b in j.mounts
b.destination==a.destination
xR(b,a)
xQ(a,set())
K(b,a)}
i contains"required mounts"if count(xt)==0
xt:=yg-yh
yg:={"/proc","/dev","/dev/pts","/dev/shm","/sys"}|{a.destination|some a in j.mounts
a.kind!="image_volume"
a.destination!="/var/run/secrets/kubernetes.io/serviceaccount"}
yh:={a.destination|some b,a in input.OCI.Mounts;not yi(b,a.destination)}
yi(a,b)if{some c,d in input.OCI.Mounts
c>a
startswith(b,concat("",[d.destination,"/"]))}
yf:={"/proc":[{"proc"},{"nosuid","noexec","nodev"},set()],"/dev":[{"tmpfs"},{"nosuid","strictatime","mode=755","size=65536k"},{"noexec"}],"/dev/pts":[{"devpts"},{"nosuid","noexec","newinstance","ptmxmode=0666","mode=0620","gid=5"},set()],"/dev/mqueue":[{"mqueue"},{"nosuid","noexec","nodev"},set()],"/sys":[{"sysfs"},{"nosuid","noexec","nodev","ro"},set()],"/sys/fs/cgroup":[{"cgroup","cgroup2"},{"nosuid","noexec","nodev","ro"},{"relatime","nsdelegate","memory_recursiveprot"}],}
xP(a):={b|some b in a.options}
xQ(a,b)if{a.type_ in{"bind","local"}
c:=xP(a)-b
c-{"private","rprivate","ro","rw"}in{{"bind"},{"rbind"},{"bind","rbind"}}}
xg(a)if{a.type_=="bind"
b:=xh(a.source)
concat("-",array.slice(b,2,count(b)))==I(a.destination)}
xh(a):=split(substring(a,count(u),-1),"-")if{startswith(a,u)
regex.match("^[a-z0-9]+-[0-9a-f]{16}-[A-Za-z0-9._-]+$",substring(a,count(u),-1))}
X:={xh(a.source)[0]|some a in input.OCI.Mounts}
u:="/run/kata-containers/shared/containers/"
xR(a,b)if{a.read_only==true
"ro"in b.options
not"rw"in b.options}
xR(a,b)if{a.read_only==false
not"ro"in b.options}
K(a,b)if{a.kind in{"scratch","persistent"}
some c in input.storages
xf(c)
c.mount_point==b.source
I(b.source)==a.volume}
K(a,b)if{a.kind=="scratch"
k(a,"medium")
some c in J
c.mount_point==b.source}
K(a,b)if{a.kind in{"files","file"}
a.read_only==true
xg(b)}
K(a,b)if{a.kind=="image_volume"
xg(b)}
L:=concat(".",["running",q])
xS:=array.concat([p(L,input.container_id)],[p("main.begun",true)|j.stage=="main"])
xi if{not m[L]
not yj
not yk}
yj if{j.stage=="init"
m["main.begun"]}
yk if{j.stage=="main"
some a in policy_data.containers
a.stage=="init"
m[concat(".",["running",a.name])]}
xo:=xS if G
xo:=[]if not G
i contains"order"if not G
i contains"order"if xi
StartContainerRequest if xc
xc if m[L]==input.container_id
StartContainerRequest:={"allowed":true,"ops":xS}if{L
xi}
StartContainerRequest:=false if{not xc
not xi
print("container",q,"runs already, or would run beside or after a container that must follow it")}
RemoveContainerRequest:={"allowed":true,"ops":[{"op":"remove","path":concat("/",["/pstate",a])}|some a,b in m
startswith(a,"running.")
b==input.container_id]}
CopyFileRequest if B
CopyFileRequest:=false if{not B
print(reason)}
B if{xj
count(M)==1
v in{"hosts","hostname","resolv.conf","termination-log",".containerenv"}}
B if{v in C("files")
not v in C("image_volume")
xk}
B if{xj
count(M)==1
v in C("file")
not v in C("image_volume")}
B if{xT
count(M)==1
v in C("image_volume")}
C(a):={I(b.destination)|some c in policy_data.containers
some b in c.mounts
b.kind==a}
M:=a if{k(input,"symlink_src")
startswith(input.path,u)
a:=split(substring(input.path,count(u),-1),"/")
every b in a{not b in{"",".",".."}}}
v:=concat("-",array.slice(a,2,count(a)))if a:=xh(concat("",[u,M[0]]))
xj if{input.file_mode>=32768
input.file_mode<33280}
xT if{input.file_mode>=16384
input.file_mode<20480}
xk if xj
xk if xT
xk if{input.file_mode>=40960
input.file_mode<45056
xU}
xU if{regex.match("^[.]{2}[^/]",input.symlink_target)
not".."in split(input.symlink_target,"/")}
xU if{input.data[0]==46
input.data[1]==46
input.data[2]!=47
not yl(input.data)}
yl(a)if{some b,c in a
c==47
a[b+1]==46
a[b+2]==46}
UpdateInterfaceRequest if{regex.match("^([0-9A-Fa-f]{2}:){5}[0-9A-Fa-f]{2}$",input.interface.hwAddr)
regex.match("[1-9A-Fa-f]",input.interface.hwAddr)
N(input.interface.name)
N(object.get(input.interface,"device",""))
every a in object.get(input.interface,"IPAddresses",[]){not w(a.address)}}
UpdateRoutesRequest if{every a in input.routes.Routes{N(a.device)
not w(object.get(a,"dest",""))
not w(object.get(a,"source",""))}}
AddARPNeighborsRequest if{every a in input.neighbors.ARPNeighbors{N(a.device)
b:=a.toIPAddress.address
not w(b)}}
N(a)if{regex.match("^[A-Za-z0-9_.-]*$",a)
a!="lo"}
w(a)if startswith(a,"127.")
w(a)if regex.match("^[0:]*:0*1(/|$)",a)
w(a)if regex.match("^[0:]*:0[.]0[.]0[.]1(/|$)",a)`
